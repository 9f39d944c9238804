package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"railyard/internal/base/escape"
)

// pageWidth is the width of text that does not go to a terminal.
const pageWidth = 80

func infoCommand(s streams, do works) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "info",
		Short: "List this host's NICs, whether a node would use each, and kernel limits",
		Args:  nothing,
		RunE: func(*cobra.Command, []string) error {
			report, err := do.look()
			if err != nil {
				return err
			}
			if asJSON {
				return printJSON(s.out, report)
			}
			columns := width(s.out)
			if columns == 0 {
				columns = pageWidth
			}
			_, err = fmt.Fprint(s.out, report.Text(columns))
			return err
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the result as JSON")
	return cmd
}

// printJSON prints one object on one line, as it is: nothing is escaped for web pages.
func printJSON(out io.Writer, v any) error {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(v)
	if err == nil {
		_, err = out.Write(escape.JSON(text.Bytes()))
	}
	if err != nil {
		return fmt.Errorf("writing the result: %w", err)
	}
	return nil
}
