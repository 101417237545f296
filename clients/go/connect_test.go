package changewell_test

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"changewell"
)

func TestOwnTransportsWorkWithAnHTTP2Server(t *testing.T) {
	write(t, 1)
	target, err := url.Parse(nodeURL)
	must(t, err)
	server := httptest.NewUnstartedServer(httputil.NewSingleHostReverseProxy(target))
	server.EnableHTTP2 = true
	server.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	server.StartTLS()
	defer server.Close()
	variables := map[string]string{"CHANGEWELL_URL": server.URL, "CHANGEWELL_CALL_CA": filepath.Join(t.TempDir(), "ca.pem")}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	must(t, os.WriteFile(variables["CHANGEWELL_CALL_CA"], ca, 0o600))
	noProxy := func(*http.Request) (*url.URL, error) { return nil, nil }
	for name, transport := range map[string]*http.Transport{
		"proxy":  {Proxy: noProxy},
		"forced": {ForceAttemptHTTP2: true},
		"offer":  {TLSClientConfig: &tls.Config{NextProtos: []string{"h2"}}},
	} {
		replica, err := changewell.Connect(t.Context(), changewell.Options{
			Tenant: "acme", Transport: transport, NoFolder: true, Getenv: func(name string) string { return variables[name] },
		})
		if err != nil {
			t.Fatal(name, err)
		}
		must(t, replica.Close())
	}
}

func TestOptionsReplaceTheirVariables(t *testing.T) {
	write(t, 1)
	cache, folder := t.TempDir(), t.TempDir()
	for _, name := range []string{"URL", "TOKEN_FILE", "USER"} {
		t.Setenv("CHANGEWELL_"+name, "invalid")
	}
	t.Setenv("CHANGEWELL_CACHE", cache)
	replica, err := changewell.Connect(context.Background(), changewell.Options{
		Tenant: "acme", URLs: []string{nodeURL}, Token: "own", Folder: folder, NoInherit: true,
	})
	must(t, err)
	must(t, replica.Close())
	value, _ := replica.Snapshot().Get("settings", "left")
	cached, _ := os.ReadDir(cache)
	stored, _ := os.ReadDir(folder)
	if value.Text != "1" || value.From != "" || len(cached) != 0 || len(stored) != 1 {
		t.Errorf("got %+v, %v, %v", value, cached, stored)
	}
}
