package train

// Descent is the former name of [SGDConfig].
//
// Deprecated: Use SGDConfig.
type Descent = SGDConfig
