package cli

import (
	"crypto/tls"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"railyard/actors"
)

// credentialFlags are the flags with which a command authenticates to other nodes.
type credentialFlags struct {
	secretFile string
	tls        actors.TLSPaths
}

func (f *credentialFlags) addSecret(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.secretFile, "secret-file", "", "`FILE` with the cluster's pre-shared key")
}

func (f *credentialFlags) add(cmd *cobra.Command) {
	f.addSecret(cmd)
	flags := cmd.Flags()
	flags.StringVar(&f.tls.Certificate, "tls-cert", "", "`FILE` with this host's certificate")
	flags.StringVar(&f.tls.Key, "tls-key", "", "`FILE` with its private key")
	flags.StringVar(&f.tls.Authorities, "tls-ca", "", "`FILE` with the CA certificates")
}

// load reads the files. Each result is nil if its flags were not given.
func (f *credentialFlags) load() (secret []byte, config *tls.Config, err error) {
	if f.secretFile != "" {
		if secret, err = actors.SecretFile(f.secretFile); err != nil {
			return nil, nil, fmt.Errorf("--secret-file: %w", err)
		}
	}
	switch {
	case f.tls == actors.TLSPaths{}:
		return secret, nil, nil
	case f.tls.Certificate == "" || f.tls.Key == "" || f.tls.Authorities == "":
		return nil, nil, errors.New("TLS needs all of --tls-cert, --tls-key and --tls-ca")
	}
	config, err = actors.TLSFiles(f.tls)
	return secret, config, err
}

// args returns the flags for another process.
func (f *credentialFlags) args() []string {
	return []string{"--secret-file", f.secretFile, "--tls-cert", f.tls.Certificate, "--tls-key", f.tls.Key, "--tls-ca", f.tls.Authorities}
}
