package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/spf13/cobra"

	reports "github.com/starling-ml/starling/testnet/report"

	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/testnet/repurpose"
)

// newReport returns `starling report`.
func newReport() *cobra.Command {
	var output string
	var brief bool
	cmd := &cobra.Command{
		Use: "report DIR...", Short: "write a page with plots from the folders of runs", Args: cobra.ArbitraryArgs,
		Long: "Reads the folders that starling testnet run wrote, or their parent folders,\n" +
			"and writes into the first of them:\n" +
			"  report.html   one page that opens offline, with every plot in it\n" +
			"  report.csv    one row for each run\n" +
			"  plots/        the plots as SVG and PNG\n" +
			"A job that is still running, or was killed, gives a partial report. The folder\n" +
			"of starling demo --keep gives plots but no results.\n" +
			"Runs of different program versions are reported separately. An unreadable run\n" +
			"is listed on the page and skipped. The output is deterministic.",
		Example: "  starling report runs/2026-11-30T22-31-09-stragglers\n" +
			"  starling report runs/monday runs/tuesday -o compared",
	}
	cmd.Flags().StringVarP(&output, "output", "o", "", "folder for the report (default the first DIR)")
	cmd.Flags().BoolVar(&brief, "brief", false, "draw only the loss of each network, and no PNG")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return usage("an argument is missing: %s DIR...", commandLine(cmd))
		}
		if output == "" {
			output = args[0]
		}
		for _, dir := range args {
			results, err := os.ReadFile(filepath.Join(dir, repurpose.ResultsFile))
			if err != nil {
				continue
			}
			if len(args) > 1 || brief {
				return usage("%s has a study of split models: report it alone, and without --brief", dir)
			}
			return redrawRepurpose(cmd, results, output)
		}
		return writeReport(cmd, args, output, brief)
	}
	return cmd
}

// writeReport writes the files of a report, lists the runs that could not be read, and prints the path of the page.
func writeReport(cmd *cobra.Command, paths []string, folder string, brief bool) error {
	r, err := reports.Read(paths...)
	if errors.Is(err, reports.ErrNothing) {
		return usage("%w", err)
	}
	if err != nil {
		return err
	}
	for _, problem := range r.Problems() {
		fmt.Fprintf(cmd.ErrOrStderr(), "left out  %s\n", problem)
	}
	for _, note := range r.Notes() {
		fmt.Fprintf(cmd.ErrOrStderr(), "note  %s\n", note)
	}
	if r.Brief = brief; r.Large() && !brief {
		fmt.Fprintln(cmd.ErrOrStderr(), "note  drawing every plot of many networks; --brief is faster")
	}
	for _, line := range r.Progress() {
		fmt.Fprintf(cmd.ErrOrStderr(), "partial  %s\n", line)
	}
	for _, command := range r.ResumeCommands() {
		fmt.Fprintf(cmd.ErrOrStderr(), "resume  %s\n", command)
	}
	files, err := r.Files()
	if err != nil {
		return err
	}
	if err := removeOutdatedPlots(folder, files); err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "note  plots of an earlier report remain: %v\n", err)
	}
	plots := 0
	for _, file := range files {
		name := filepath.Join(folder, filepath.FromSlash(file.Name))
		if err := writeReportFile(name, file.Content); err != nil {
			return err
		}
		if filepath.Ext(name) == ".svg" {
			plots++
		}
	}
	runs := counted(r.Runs(), "run")
	if pending := r.Pending(); pending > 0 {
		runs = fmt.Sprintf("%s with results, %d without", runs, pending)
	}
	fmt.Fprintf(cmd.OutOrStdout(), "report  %s   (%s, %s, and report.csv)\n",
		filepath.Join(folder, "report.html"), runs, counted(plots, "plot"))
	return nil
}

// plotLink matches the link to a plot on the page of a report. The group is the file's name without its extension.
var plotLink = regexp.MustCompile(`<a href="(plots/[a-z0-9-]+)\.(?:svg|png)"`)

// removeOutdatedPlots removes the plots of the report in folder that are not among files. It removes only plots that
// the page links to, because the user may keep other files in plots/.
func removeOutdatedPlots(folder string, files []reports.File) error {
	page, _ := os.ReadFile(filepath.Join(folder, "report.html")) // without a page there are no links
	for _, link := range plotLink.FindAllStringSubmatch(string(page), -1) {
		for _, name := range []string{link[1] + ".svg", link[1] + ".png"} {
			if slices.ContainsFunc(files, func(f reports.File) bool { return f.Name == name }) {
				continue
			}
			if err := os.Remove(filepath.Join(folder, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}

func writeReportFile(name string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return exit{exitcode.Storage, fmt.Errorf("create the report's folder: %w; choose another with --output", err)}
	}
	return writeFile(name, func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	})
}
