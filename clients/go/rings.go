package changewell

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// ringPositions is the number of positions of hosts. A percentage has at most two decimals.
const ringPositions = 10_000

var ringPattern = regexp.MustCompile(`^ *([^/= ](?:[^/=]*[^/= ])?) *= *(\d{1,3}(?:\.\d{1,2})?) *$`)

// pickRing returns the full name of the ring of a host, if any, and the names of all rings.
// All libraries agree: see clients/contract/rings.json.
func pickRing(parent, list, host string) (own string, all []string, err error) {
	invalid := func(format string, args ...any) (string, []string, error) {
		return "", nil, errorf("INVALID_OPTION", format, args...)
	}
	if strings.Trim(parent, "0123456789") == "" {
		return invalid("Rings need the name of their parent tenant, not its id.")
	}
	hash := sha256.Sum256([]byte(host))
	position := int(binary.BigEndian.Uint32(hash[:]) % ringPositions)
	start := -1
	for item := range strings.SplitSeq(list, ",") {
		parts := ringPattern.FindStringSubmatch(item)
		if parts == nil {
			return invalid("%q is not a ring with a percentage. "+
				"Write a list such as canary=5,early=25, without the name of the parent.", item)
		}
		name := parent + "/" + parts[1]
		percent, _ := strconv.ParseFloat(parts[2], 64)
		end := int(math.Round(percent * ringPositions / 100))
		switch {
		case end > ringPositions:
			return invalid("The ring %q has more than 100 percent.", name)
		case slices.Contains(all, name):
			return invalid("The ring %q is listed twice.", name)
		case end <= start:
			return invalid("The ring %q needs a higher percentage, which includes the rings before it.", name)
		case start <= position && position < end:
			own = name
		}
		all = append(all, name)
		start = end
	}
	return own, all, nil
}
