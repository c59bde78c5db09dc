package sops

import "slices"

// bech32 encodes data as BIP 173 specifies. It is the only form in which age accepts a key, and age checks the result.
func bech32(prefix string, data []byte) string {
	const alphabet = "qpzry9x8gf2tvdw0s3jn54khce6mua7l"
	groups := fiveBitGroups(data)
	text := []byte(prefix + "1")
	for _, group := range slices.Concat(groups, checksum(prefix, groups)) {
		text = append(text, alphabet[group])
	}
	return string(text)
}

// fiveBitGroups splits data into groups of five bits, the most significant first. The last one is padded with zeros.
func fiveBitGroups(data []byte) []byte {
	bits := len(data) * 8
	groups := make([]byte, (bits+4)/5)
	for i := range bits {
		bit := (data[i/8] >> (7 - i%8)) & 1
		groups[i/5] |= bit << (4 - i%5)
	}
	return groups
}

// checksum returns the six groups that end the text. It is bech32_create_checksum of BIP 173.
func checksum(prefix string, groups []byte) []byte {
	var highBits, lowBits []byte
	for _, c := range []byte(prefix) {
		highBits = append(highBits, c>>5)
		lowBits = append(lowBits, c&31)
	}
	sum := polymod(slices.Concat(highBits, []byte{0}, lowBits, groups, make([]byte, 6))) ^ 1
	var result []byte
	for shift := 25; shift >= 0; shift -= 5 {
		result = append(result, byte((sum>>shift)&31))
	}
	return result
}

// polymod is bech32_polymod of BIP 173, which also gives its constants.
func polymod(groups []byte) uint32 {
	sum := uint32(1)
	for _, group := range groups {
		top := sum >> 25
		sum = ((sum & 0x1ffffff) << 5) ^ uint32(group)
		for i, generator := range [...]uint32{0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3} {
			bit := (top >> i) & 1
			sum ^= generator * bit
		}
	}
	return sum
}
