// Package harness is the Go side of run-checks.ts. A check fails by panicking.
package harness

import "fmt"

// Check runs one check and reports its outcome.
func Check(name string, run func()) {
	defer func() {
		if reason := recover(); reason != nil {
			fmt.Printf("FAIL %s => %.400s\n", name, fmt.Sprint(reason))
		} else {
			fmt.Println("PASS", name)
		}
	}()
	run()
}

// Request asks the test to perform an action, and waits until it has.
func Request(action string) {
	fmt.Println("REQUEST", action)
	var done string
	Get(fmt.Scanln(&done))
}

func Expect(condition bool, details ...any) {
	if !condition {
		panic(fmt.Sprint(details...))
	}
}

func Must(err error) { Expect(err == nil, err) }

func Get[T any](value T, err error) T {
	Must(err)
	return value
}
