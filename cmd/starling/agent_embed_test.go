package main

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-ml/starling/cmd/starling/internal/invitation"
	"github.com/starling-ml/starling/internal/exitcode"
	"github.com/starling-ml/starling/internal/test/testkit"
)

func TestAnInvitationCannotChooseTheFolder(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for _, inv := range []invitation.Invitation{
		{Run: "lab"}, {Run: "lab", Key: []byte{1}}, {Run: "../../etc"}, {Run: ".."}, {Run: strings.Repeat("x", 500)},
	} {
		e := &embedded{}
		e.invitation = &inv
		folder := e.folderName("ignored")
		if filepath.Dir(folder) != filepath.Join(".starling", "start") || len(folder) > 100 || seen[folder] {
			t.Errorf("run %.20q gets the folder %s", inv.Run, folder)
		}
		seen[folder] = true
	}
}

func TestJoiningProcessesGetAFolderEach(t *testing.T) {
	t.Chdir(t.TempDir())
	var folders []string
	for range 3 {
		e := &embedded{}
		e.invitation = &invitation.Invitation{Run: "lab"}
		release, err := e.claimFolder(t.Context(), "")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(release)
		folders = append(folders, e.folder)
	}
	if folders[1] != folders[0]+".2" || folders[2] != folders[0]+".3" {
		t.Errorf("got %v", folders)
	}
}

func TestAnAgentWaitsForItsPredecessor(t *testing.T) {
	t.Parallel()
	folder := filepath.Join(t.TempDir(), "run")
	parent, end := context.WithCancel(t.Context())
	defer end()
	saved, err := (&embedded{folder: folder}).claimFolder(parent, "")
	if err != nil {
		t.Fatal(err)
	}
	waited := false
	next := &embedded{folder: folder}
	next.say = func(string, ...any) {
		waited = true
		saved()
	}
	if _, err := next.claimFolder(t.Context(), ""); exitCode(err) != exitcode.Usage {
		t.Fatalf("while the first parent lives: %v", err)
	}
	end()
	var release func()
	testkit.Eventually(t, "the folder", func() bool {
		release, err = next.claimFolder(t.Context(), "")
		return err == nil
	})
	if release(); !waited {
		t.Error("the second agent got the folder before the first had saved")
	}
}
