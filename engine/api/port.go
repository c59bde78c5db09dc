package api

// PlainNetworkPort is the UDP port of networks that aren't encrypted. Unlike the others, it is the same on every node.
const PlainNetworkPort = 4750
