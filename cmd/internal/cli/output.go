package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// OutputFlag adds -o table|wide|json to a command.
func OutputFlag(cmd *cobra.Command, output *string) {
	cmd.Flags().StringVarP(output, "output", "o", "table", "table, wide or json")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := CheckOutput(*output, "table", "wide", "json"); err != nil {
			return err
		}
		return run(cmd, args)
	}
}

// CheckOutput returns an error unless the value of -o is one of the formats.
func CheckOutput(output string, formats ...string) error {
	if slices.Contains(formats, output) {
		return nil
	}
	last := len(formats) - 1
	return Exit(2, fmt.Sprintf("orch: -o %s: want %s or %s", output, strings.Join(formats[:last], ", "), formats[last]))
}

// Report prints the result of a command, unless it failed with err. It returns err.
func Report(cmd *cobra.Command, err error, format string, args ...any) error {
	if err == nil {
		fmt.Fprintf(cmd.OutOrStdout(), format+"\n", args...)
	}
	return err
}

// PrintJSON prints a value as JSON. An empty list is printed as [], never as null.
func PrintJSON(cmd *cobra.Command, v any) error {
	value := reflect.ValueOf(v)
	if value.Kind() == reflect.Slice && value.IsNil() {
		v = []any{}
	}
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return printIndented(cmd, b)
}

// printIndented prints JSON with a stable indentation.
func printIndented(cmd *cobra.Command, b []byte) error {
	var out bytes.Buffer
	if err := json.Indent(&out, b, "", "  "); err != nil {
		return err
	}
	out.WriteByte('\n')
	_, err := out.WriteTo(cmd.OutOrStdout())
	return err
}

// PrintMessage prints a message as JSON, with the field names of the schema.
func PrintMessage(cmd *cobra.Command, m proto.Message) error {
	b, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(m)
	if err != nil {
		return err
	}
	return printIndented(cmd, b)
}

// PrintMessages prints messages as a JSON array.
func PrintMessages[T proto.Message](cmd *cobra.Command, all []T) error {
	list := make([]json.RawMessage, 0, len(all))
	for _, m := range all {
		b, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(m)
		if err != nil {
			return err
		}
		list = append(list, b)
	}
	return PrintJSON(cmd, list)
}
