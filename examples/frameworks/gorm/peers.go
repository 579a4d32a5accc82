package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"vow.invalid/vow"
)

// peers calls other banks. The transport adds each request to the transaction of its context.
type peers struct {
	http             *http.Client
	urls, sharedURLs map[string]string // by the bank's name
}

func newPeers(list, sharedList string) *peers {
	urls, hosts := parsePeers(list)
	sharedURLs, sharedHosts := parsePeers(sharedList)
	transport := &vow.Transport{Hosts: hosts, SharedHosts: sharedHosts}
	return &peers{http: &http.Client{Transport: transport}, urls: urls, sharedURLs: sharedURLs}
}

// parsePeers parses a list such as "north=http://127.0.0.1:8001,south=http://127.0.0.1:8002".
func parsePeers(list string) (urls map[string]string, hosts []string) {
	urls = map[string]string{}
	for peer := range strings.SplitSeq(list, ",") {
		if name, url, found := strings.Cut(peer, "="); found {
			_, host, _ := strings.Cut(url, "://")
			urls[name] = url
			hosts = append(hosts, host)
		}
	}
	return urls, hosts
}

// deposit returns errNoAccount if the account does not exist.
func (p *peers) deposit(ctx context.Context, bank string, deposit depositRequest) error {
	return p.send(vow.Expect(ctx, http.StatusNotFound), http.MethodPost, p.urls[bank]+"/deposits", deposit, &struct{}{})
}

// openAccount returns the new account, or errAccountExists.
func (p *peers) openAccount(ctx context.Context, bank string, deposit depositRequest) (account Account, err error) {
	accounts := p.sharedURLs[bank] + "/accounts"
	url := fmt.Sprintf("%s/%d", accounts, deposit.Account)

	err = p.send(vow.Expect(ctx, http.StatusNotFound), http.MethodGet, url, nil, &account)
	if err == nil {
		return account, errAccountExists
	}
	if !errors.Is(err, errNoAccount) {
		return account, err
	}

	if err := p.send(ctx, http.MethodPost, accounts, deposit, &struct{}{}); err != nil {
		return account, err
	}
	err = p.send(ctx, http.MethodGet, url, nil, &account)
	return account, err
}

// send sends the body as JSON unless it is nil, and decodes the response. A 404 is errNoAccount.
func (p *peers) send(ctx context.Context, method, url string, body, result any) error {
	var content io.Reader
	if body != nil {
		encoded, err := json.Marshal(body)
		if err != nil {
			return err
		}
		content = bytes.NewReader(encoded)
	}

	request, err := http.NewRequestWithContext(ctx, method, url, content)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", authorization)
	request.Header.Set("Content-Type", "application/json")

	response, err := p.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	if response.StatusCode == http.StatusNotFound {
		return errNoAccount
	}
	if err := vow.CheckResponse(response); err != nil {
		return err
	}
	return json.NewDecoder(response.Body).Decode(result)
}
