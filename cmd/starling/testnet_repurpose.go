package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/settings"
	"github.com/starling-ml/starling/testnet/repurpose"
	"github.com/starling-ml/starling/testnet/rundir"
)

// repurposeName is the name under which `starling testnet run` runs the study of split models. It has no manifest,
// because its peers do not train.
const repurposeName = "repurpose"

// isRepurpose reports whether an argument names that study. A file of that name comes first, as with a shipped network.
func isRepurpose(name string) bool {
	info, err := os.Stat(name)
	return name == repurposeName && (err != nil || info.IsDir())
}

func (m *manifest) runRepurpose(cmd *cobra.Command, quick, asJSON bool) error {
	for _, flag := range []string{"only", "resume", "real-time", "http", "password-file"} {
		if cmd.Flags().Changed(flag) {
			return usage("--%s does not apply to %s: leave it out, and use --seed or --set", flag, repurposeName)
		}
	}
	study := repurpose.DefaultStudy(quick)
	if err := settings.Load(&study, m.sources(kindTestnet, nil)).Err(); err != nil {
		return err
	}
	if cmd.Flags().Changed("seed") {
		study.Seeds = []uint64{m.seed}
	}
	if err := study.Check(); err != nil {
		return usage("%s: %w", repurposeName, err)
	}
	dir, err := rundir.NewFolder(cmp.Or(m.output, "runs"), repurposeName, time.Now())
	if err != nil {
		return exit{exitcode.Storage, fmt.Errorf("create the study's folder: %w; choose another with --output", err)}
	}
	report, err := study.Run(cmd.Context(), func(seed uint64) {
		fmt.Fprintf(cmd.ErrOrStderr(), "seed %d: training, splitting and timing %s on %s\n", seed, study.Model, study.Dataset)
	})
	if err != nil {
		_ = os.Remove(dir) // it is empty
		return err
	}
	if asJSON {
		err = printJSON(cmd.OutOrStdout(), report)
	} else {
		err = report.WriteTable(cmd.OutOrStdout())
	}
	return cmp.Or(writeRepurposeReport(cmd, report, dir), err)
}

// redrawRepurpose is `starling report` for the results of the study.
func redrawRepurpose(cmd *cobra.Command, results []byte, dir string) error {
	var report repurpose.Report
	if err := json.Unmarshal(results, &report); err != nil {
		return usage("%s is damaged: %w; run the study again", repurpose.ResultsFile, err)
	}
	if report.V != repurpose.ReportVersion {
		return usage("%s has version %d: upgrade Starling", repurpose.ResultsFile, report.V)
	}
	return writeRepurposeReport(cmd, &report, dir)
}

func writeRepurposeReport(cmd *cobra.Command, report *repurpose.Report, dir string) error {
	files, err := report.Files()
	if err != nil {
		return err
	}
	for _, file := range files {
		if err := writeReportFile(filepath.Join(dir, filepath.FromSlash(file.Name)), file.Content); err != nil {
			return err
		}
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "report  %s\n", filepath.Join(dir, "report.html"))
	return nil
}
