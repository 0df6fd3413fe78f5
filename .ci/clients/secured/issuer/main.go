// Command issuer runs an OAuth token issuer on loopback until its input ends:
//
//	issuer DIRECTORY
//
// It writes tokens that a node must reject to DIRECTORY/DEFECT.invalid, and prints its URL, name,
// audience, client secret and token lifetime on one line. For each line of input it replaces its
// key and prints a token of the new key that lasts an hour.
package main

import (
	"bufio"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"time"

	"chronik/actors/serve/sasl/oauth/oauthtest"
)

// lifetime is that of the tokens of the token endpoint, in seconds.
const lifetime = 8

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: issuer DIRECTORY")
	}
	issuer := oauthtest.New(false)
	for defect, token := range issuer.Invalid("clients") {
		if err := os.WriteFile(filepath.Join(os.Args[1], defect+".invalid"), []byte(token), 0o600); err != nil {
			log.Fatal(err)
		}
	}
	issuer.Lifetime.Store(lifetime)
	fmt.Println(issuer.URL, oauthtest.Name, oauthtest.Audience, oauthtest.ClientSecret, lifetime)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		issuer.Rotate()
		fmt.Println(issuer.Token("clients", oauthtest.Claims{"exp": time.Now().Add(time.Hour).Unix()}))
	}
}
