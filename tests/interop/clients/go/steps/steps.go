// SPDX-License-Identifier: Apache-2.0

// Package steps is the loop of a Go driver; client_driver_control.py lists the steps.
package steps

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
)

// Check ends the step with an error, if there is one.
func Check(err error) {
	if err != nil {
		panic(err)
	}
}

// Must is Check for a call that also returns a value.
func Must[T any](value T, err error) T {
	Check(err)
	return value
}

// Number parses a numeric argument.
func Number(word string) int32 {
	return int32(Must(strconv.Atoi(word)))
}

// Version returns the version of a module linked into this program.
func Version(module string) string {
	info, _ := debug.ReadBuildInfo()
	for _, dependency := range info.Deps {
		if dependency.Path == module {
			return strings.TrimPrefix(dependency.Version, "v")
		}
	}
	panic("no module " + module)
}

// The SASL login; Mechanism is empty if there is none.
var Mechanism, User, Password = os.Getenv("CLIENT_MECHANISM"), os.Getenv("CLIENT_USER"), os.Getenv("CLIENT_PASSWORD")

// TLS returns the configuration that the environment asks for, or nil.
func TLS() *tls.Config {
	if os.Getenv("CLIENT_CA") == "" {
		return nil
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(Must(os.ReadFile(os.Getenv("CLIENT_CA"))))
	if cert := os.Getenv("CLIENT_CERT"); cert != "" {
		config.Certificates = []tls.Certificate{Must(tls.LoadX509KeyPair(cert, os.Getenv("CLIENT_KEY")))}
	}
	return config
}

// Serve calls run for each line. run returns nil, a value or a slice.
func Serve(run func(step string, a []string) any) {
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 1<<24)
	for lines.Scan() {
		fmt.Println(answer(run, strings.Fields(lines.Text())))
	}
}

func answer(run func(string, []string) any, words []string) (line string) {
	defer func() {
		if err := recover(); err != nil {
			line = "error " + strings.ReplaceAll(fmt.Sprint(err), "\n", " ")
		}
	}()
	if value := run(words[0], words[1:]); value != nil {
		return "ok " + strings.Trim(fmt.Sprint(value), "[]")
	}
	return "ok"
}
