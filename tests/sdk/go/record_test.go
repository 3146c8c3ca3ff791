package tests

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

const recordings = "../../../crates/sdk-failures/testdata/go"

// place is a line of the shop's code.
type place struct {
	function, file string
	line           int
}

var declaration = regexp.MustCompile(`^func (?:\(.*?\) )?(\w+)`)

// blamed finds the line with the comment "Blame: NAME".
func blamed(t *testing.T, name string) place {
	files, _ := filepath.Glob("shop/*.go")
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		function := ""
		for index, line := range strings.Split(string(source), "\n") {
			if found := declaration.FindStringSubmatch(line); found != nil {
				function = found[1]
			}
			if _, names, _ := strings.Cut(line, "// Blame: "); slices.Contains(strings.Split(names, ", "), name) {
				return place{function, filepath.Base(file), index + 1}
			}
		}
	}
	require.FailNow(t, "no line has the comment Blame: "+name)
	return place{}
}

// record keeps what a worker sent for the server's own tests, if RECORD is set. `value` is a message or a text.
func record(t *testing.T, name, about, field string, value any) {
	if os.Getenv("RECORD") == "" {
		return
	}
	if message, ok := value.(proto.Message); ok {
		encoded, err := protojson.Marshal(message)
		require.NoError(t, err)
		value = json.RawMessage(encoded)
	}
	at := blamed(t, name)
	if build, _ := debug.ReadBuildInfo(); slices.Contains(build.Settings, debug.BuildSetting{Key: "-trimpath", Value: "true"}) {
		name, about = name+"-trimpath", about+", in a program built with -trimpath"
	}
	about = fmt.Sprintf("%s: %s, line %d of %s.", about, at.function, at.line, at.file)
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	require.NoError(t, encoder.Encode(map[string]any{"about": about, field: value}))
	require.NoError(t, os.MkdirAll(recordings, 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(recordings, name+".json"), []byte(neutral().Replace(text.String())), 0o644))
}

// neutral replaces the folders and the name of this machine.
var neutral = sync.OnceValue(func() *strings.Replacer {
	here, _ := os.Getwd()
	host, _ := os.Hostname()
	output, _ := exec.Command("go", "env", "GOMODCACHE", "GOROOT").Output()
	modules, root, _ := strings.Cut(strings.TrimSpace(string(output)), "\n")
	return strings.NewReplacer(here, "/app", modules, "/home/app/go/pkg/mod", root, "/usr/local/go", "@"+host, "@worker-1")
})
