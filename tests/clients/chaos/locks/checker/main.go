// Checks with Porcupine that a history of named locks is linearizable. model.go says what a correct lock does.
//
//	lock-checker locks.json
//
// The file has one request on each line. The program prints one line for each lock that fails, and draws that lock's
// history in an HTML file beside the input. Its exit status is 1 only if it cannot read or write a file.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

const timeoutPerLock = 45 * time.Second

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: lock-checker FILE")
	}
	histories, err := read(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}

	for _, name := range slices.Sorted(maps.Keys(histories)) {
		result, details := porcupine.CheckOperationsVerbose(model, histories[name], timeoutPerLock)
		if result == porcupine.Ok {
			continue
		}

		picture := fmt.Sprintf("%s.%s.html", os.Args[1], name)
		if err := porcupine.VisualizePath(model, details, picture); err != nil {
			log.Fatal(err)
		}
		if result == porcupine.Illegal {
			fmt.Printf("the history of the lock %s is not linearizable; see %s\n", name, picture)
		} else {
			fmt.Printf("the history of the lock %s could not be checked within %s; see %s\n", name, timeoutPerLock, picture)
		}
	}
}

// read returns the operations of each lock.
func read(path string) (map[string][]porcupine.Operation, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	decoder := json.NewDecoder(file)
	decoder.DisallowUnknownFields()

	histories, clients := map[string][]porcupine.Operation{}, map[string]int{}
	for decoder.More() {
		var r request
		if err := decoder.Decode(&r); err != nil {
			return nil, err
		}
		if _, isKnown := clients[r.Client]; !isKnown {
			clients[r.Client] = len(clients)
		}
		histories[r.Lock] = append(histories[r.Lock], operations(r, clients[r.Client])...)
	}
	return histories, nil
}
