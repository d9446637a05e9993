package transport

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"
)

func TestTimelessCertificateVerifiesByAnyClock(t *testing.T) {
	t.Parallel()
	key, _, err := crypto.GenerateEd25519Key(nil)
	if err != nil {
		t.Fatal(err)
	}
	secure, err := newTLS(key)
	if err != nil {
		t.Fatal(err)
	}
	config, _ := secure.identity.ConfigForPeer("")
	cert, err := x509.ParseCertificate(config.Certificates[0].Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	if got, err := libp2ptls.PubKeyFromCertChain([]*x509.Certificate{cert}); err != nil || !got.Equals(key.GetPublic()) {
		t.Fatalf("libp2p does not find the identity key: %v", err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(cert)
	for _, years := range []int{-1, 1} {
		if _, err := cert.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: time.Now().AddDate(years, 0, 0)}); err != nil {
			t.Errorf("%+d years: %v", years, err)
		}
	}
}
