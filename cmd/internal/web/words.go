package web

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/web/chart"
	"orch/internal/prose"
)

// capitalized returns a text with a capital letter, unless it starts with a name, such as web.1, shop/db or orch.
func capitalized(text string) string {
	word, _, _ := strings.Cut(text, " ")
	if word == "" || word == "orch" || strings.ContainsAny(word, "./_-:(0123456789") {
		return text
	}
	first, size := utf8.DecodeRuneInString(text)
	return string(unicode.ToUpper(first)) + text[size:]
}

// asSentence returns a message of the cluster as a sentence, or "" for "".
func asSentence(text string) string {
	text = strings.TrimSpace(text)
	if text == "" {
		return ""
	}
	return strings.TrimSuffix(capitalized(text), ".") + "."
}

// withOperator appends who has done something, if that is known: "5m ago by alice".
func withOperator(text, operator string) string {
	if operator == "" {
		return text
	}
	return text + " by " + operator
}

// someIDs is like prose.FirstFew for ids in any order, which may be repeated.
func someIDs(ids []string) string {
	return prose.FirstFew(slices.Compact(slices.SortedFunc(slices.Values(ids), cli.CompareIDs)))
}

// sizeText returns a number of bytes as the charts show it.
func sizeText[T int64 | uint64](bytes T) string { return chart.Bytes.Format(float64(bytes)) }

// ageOf returns the time since t without seconds, which would change the page all the time, or "never".
func ageOf(t *timestamppb.Timestamp) string {
	switch {
	case t == nil:
		return "never"
	case time.Since(t.AsTime()) < time.Minute:
		return "just now"
	}
	return cli.Ago(t) + " ago"
}

// dayAndMinute returns a time with the server's zone, or "" if it is unset.
func dayAndMinute(t *timestamppb.Timestamp) string {
	if t == nil {
		return ""
	}
	return t.AsTime().Local().Format("2006-01-02 15:04 MST")
}

// dayAndSecond returns a time with the server's zone.
func dayAndSecond(t *timestamppb.Timestamp) string {
	return t.AsTime().Local().Format(time.DateTime + " MST")
}

// zoneText returns the name of a time's zone with its offset, such as "CET (UTC+01:00)".
func zoneText(t time.Time) string {
	name, offset := t.Zone()
	if offset == 0 && name == "UTC" {
		return name
	}
	return name + " (UTC" + t.Format("-07:00") + ")"
}

// briefDuration returns a duration in its two largest units, or "" if it is too short to matter.
func briefDuration(d time.Duration) string {
	switch {
	case d < 50*time.Millisecond:
		return ""
	case d < 10*time.Second:
		return fmt.Sprintf("%gs", float64(d.Round(100*time.Millisecond).Milliseconds())/1000)
	case d < time.Hour:
		d = d.Round(time.Second)
	default:
		d = d.Round(time.Minute)
	}
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
}
