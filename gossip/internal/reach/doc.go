// Package reach connects members that cannot accept connections. Such a member reserves a circuit at members that it
// can dial (Circuit Relay v2), replaces relayed connections by hole punching (DCUtR), and lets a member test its public
// address (AutoNAT v2). Only admitted peers can use any of these. Start at [New].
package reach
