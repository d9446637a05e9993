package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/node/checkpoint"
)

// newModelExport returns `starling model export`.
func newModelExport() *cobra.Command {
	cmd := &cobra.Command{
		Use: "export MODEL FILE|DIR/", Short: "write a model for NumPy, PyTorch or Hugging Face", Args: arguments(2, 2),
		Long: "MODEL is a folder of checkpoints, one checkpoint, or a safetensors file. FILE\n" +
			"ends in .npz for numpy.load, or in .safetensors. DIR/ receives what\n" +
			"from_pretrained reads: a transformers model or a peft adapter, with its\n" +
			"configuration and tokenizer, and the other modules of a sentence-transformers\n" +
			"model. starling.keras.load_weights reads all three.",
		Example: "  starling model export agent.checkpoints model.npz\n  starling model export agent.checkpoints tuned/\n" +
			"  starling model export --average ema agent.checkpoints ema.safetensors",
	}
	average := cmd.Flags().String("average", "", "write the averaged model (EMA) that the script saved as `NAME`")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		report, err := exportModel(cmd.ErrOrStderr(), args[0], args[1], *average)
		if err == nil {
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "wrote  %s: %s\n", args[1], report)
		}
		return err
	}
	return cmd
}

// exportModel writes a model in the format that the name to implies, and returns a summary. average names the
// averaged copy to write instead of the trained weights, or is empty.
func exportModel(stderr io.Writer, from, to, average string) (report string, err error) {
	export := exportDirectory
	switch info, err := os.Stat(to); {
	case filepath.Ext(to) == ".npz":
		export = exportNPZ
	case filepath.Ext(to) == ".safetensors":
		export = exportSafetensors
	case to == "" || filepath.Ext(to) != "" && (err != nil || !info.IsDir()):
		return "", usage("%s: end the name with .npz or .safetensors, or with / for a directory", to)
	}
	e, err := checkpoint.OpenExport(from)
	if err != nil {
		return "", exit{exitcode.Usage, err}
	}
	defer e.Close()
	printFallback(stderr, e.Fallback())
	note, err := chooseWeights(e, average)
	if err != nil {
		return "", usage("%s: %w", from, err)
	}
	report, err = export(e, from, to)
	return report + note, err
}

// chooseWeights selects an average, if it is named, and returns a note on which weights the export has.
func chooseWeights(e *checkpoint.Export, average string) (note string, err error) {
	if average != "" {
		replaced, all, err := e.UseAverage(average)
		return fmt.Sprintf("\nnote   the average %q has %d of the model's %s", average, replaced, counted(all, "tensor")), err
	}
	if names := e.Averages(); len(names) > 0 {
		return fmt.Sprintf("\nnote   these are the trained weights; for their average, add --average %q", names[0]), nil
	}
	return "", nil
}

func exportNPZ(e *checkpoint.Export, _, to string) (report string, err error) {
	tensors, notes, err := e.Tensors()
	if err != nil {
		return "", exit{exitcode.Usage, err}
	}
	err = writeFile(to, func(out io.Writer) error { return checkpoint.WriteNPZ(out, tensors, notes) })
	return counted(len(tensors), "tensor"), err
}

// adapterAdvice explains an export whose adapter peft would skip.
func adapterAdvice(e *checkpoint.Export) string {
	const problem = "peft would load this as an untrained adapter: "
	if e.Described() {
		return problem + "export to a directory"
	}
	return problem + "export to model.safetensors, load that into the script's model with " +
		"load_state_dict(strict=False), and call save_pretrained"
}

func exportSafetensors(e *checkpoint.Export, from, to string) (report string, err error) {
	file, count := e.Single()
	report = counted(count, "tensor")
	switch {
	case file.Name == checkpoint.AdapterFile:
		report += "\nnote   an adapter without its base: load it with peft.set_peft_model_state_dict, or export to DIR/"
	case e.HasAdapter() && filepath.Base(to) == checkpoint.AdapterFile:
		return "", usage("%s: %s", from, adapterAdvice(e))
	case e.HasAdapter():
		report += "\nnote   " + adapterAdvice(e)
	}
	return report, writeFile(to, file.Write)
}

func exportDirectory(e *checkpoint.Export, from, dir string) (report string, err error) {
	files, err := e.Directory()
	if err != nil {
		return "", usage("%s: %w", from, err)
	}
	if e.HasAdapter() && !e.Described() {
		return "", usage("%s has no adapter configuration, and %s", from, adapterAdvice(e))
	}
	var names []string
	for _, file := range files {
		names = append(names, file.Name)
	}
	if err := checkDestination(dir, names); err != nil {
		return "", err
	}
	for _, file := range files {
		path := filepath.Join(dir, filepath.FromSlash(file.Name))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return "", exit{exitcode.Storage, err}
		}
		if err := writeFile(path, file.Write); err != nil {
			return "", err
		}
	}
	report = strings.Join(names, ", ")
	if !e.Described() {
		report += "\nnote   the checkpoint has no config.json, which from_pretrained needs"
	}
	for _, name := range e.Skipped {
		report += fmt.Sprintf("\nnote   skipped %.80q: only data files inside the directory are written", name)
	}
	return report, nil
}

// checkDestination refuses to overwrite a checkpoint, or to leave weights that from_pretrained might prefer.
func checkDestination(dir string, names []string) error {
	for _, name := range names {
		if parent := filepath.Dir(filepath.Join(dir, name)); checkpoint.IsCheckpoint(parent) {
			return usage("%s is a checkpoint: export to another directory", parent)
		}
	}
	for _, name := range []string{checkpoint.AdapterFile, checkpoint.ModelFile, checkpoint.ModelFile + ".index.json"} {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil && !slices.Contains(names, name) {
			return usage("%s holds %s of another model: remove it, or export to another directory", dir, name)
		}
	}
	return nil
}
