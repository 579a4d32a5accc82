package session

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"os"
	"regexp"
	"strconv"
	"strings"
)

var endpointPattern = regexp.MustCompile(`^(?:(https?|vow)://)?([\w.-]+|\[[\w:.%]+\])(?::([0-9]{1,5}))?(/?)$`)

// ParseEndpoints returns the HTTP addresses in a list, as HOST:PORT.
func ParseEndpoints(list string) (addresses []string, err error) {
	if strings.ContainsAny(list, "=;") {
		return nil, fmt.Errorf("the endpoints %q name clusters, but this SDK supports only one: "+
			"list only the nodes of the home cluster, without a name", list)
	}

	for element := range strings.SplitSeq(list, ",") {
		parts := endpointPattern.FindStringSubmatch(strings.TrimSpace(element))
		if parts == nil {
			return nil, invalidEndpoint(element)
		}
		scheme, host, port, slash := parts[1], parts[2], parts[3], parts[4]
		portNumber, _ := strconv.Atoi(port) // 0 if there is none
		if portNumber > math.MaxUint16 || (scheme == "" && slash != "") {
			return nil, invalidEndpoint(element)
		}

		// The same list can serve the clients of the Thrift API.
		isThrift := scheme == "vow" || (scheme == "" && port == "7400")
		if !isThrift {
			addresses = append(addresses, host+":"+cmp.Or(port, "7480"))
		}
	}

	if addresses == nil {
		return nil, fmt.Errorf(
			"the endpoints %q have no address of the HTTP API, whose default port is 7480", list)
	}
	return addresses, nil
}

func invalidEndpoint(element string) error {
	return fmt.Errorf("the endpoint %q is not [http://|https://]HOST[:PORT]", element)
}

// TLSFromEnvironment returns nil if TLS is neither required nor configured.
func TLSFromEnvironment(required bool) (*tls.Config, error) {
	authorities := os.Getenv("VOW_CA_FILE")
	certificate := os.Getenv("VOW_CERT_FILE")
	key := os.Getenv("VOW_KEY_FILE")
	if !required && authorities+certificate+key == "" {
		return nil, nil
	}

	config := &tls.Config{}
	if authorities != "" {
		pem, err := os.ReadFile(authorities)
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("VOW_CA_FILE: %w", cmp.Or(err, errors.New("the file has no certificate")))
		}
	}
	if certificate+key == "" {
		return config, nil
	}

	// Each handshake reads the files, so that a renewed certificate needs no restart.
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		pair, err := tls.LoadX509KeyPair(certificate, key)
		return &pair, err
	}

	// Unusable files must fail now, and not at the first handshake.
	_, err := config.GetClientCertificate(nil)
	return config, err
}
