package attack

// Student is the former name of [DataPoisoner].
//
// Deprecated: Use DataPoisoner.
type Student = DataPoisoner

// Dawdler is the former name of [Throttler].
//
// Deprecated: Use Throttler.
type Dawdler = Throttler
