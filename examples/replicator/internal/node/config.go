package node

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"go.uber.org/zap"

	"railyard/examples/replicator/internal/home"
	"railyard/examples/replicator/internal/replica"
	"railyard/examples/replicator/internal/stated"
	"railyard/rail"
)

const minLog = 8 << 20 // a quarter of it holds the largest record

// Config configures a node. Data, Volume, Size and Rails are required. All nodes of a volume share Volume, Size, Level and the secret.
type Config struct {
	Data   string   `yaml:"data"`   // this node's data directory
	Volume string   `yaml:"volume"` // name of the volume and of the NBD export
	Size   Bytes    `yaml:"size"`   // a multiple of 64K; the stored size counts if the volume has grown, or has yet to
	Rails  []string `yaml:"rails"`  // LISTEN or LISTEN=DIALED, both HOST:PORT; the first one names the node
	Peers  []string `yaml:"peers"`  // addresses of the other members

	SecretFile string   `yaml:"secret-file"` // pre-shared key that authenticates nodes
	NBD        []string `yaml:"nbd"`         // HOST:PORT or unix:PATH
	TLSCert    string   `yaml:"tls-cert"`    // certificate shown to NBD clients
	TLSKey     string   `yaml:"tls-key"`     // its private key
	TLSClients string   `yaml:"tls-clients"` // CAs of client certificates; required for NBD beyond loopback
	RequireTLS bool     `yaml:"require-tls"` // also on loopback and Unix sockets; a stated false admits any client
	MultiConn  bool     `yaml:"multi-conn"`  // this node's connections keep writing after a newer one has written
	Level      string   `yaml:"level"`       // A, B or C; empty: C
	FillRate   Bytes    `yaml:"fill-rate"`   // resync limit in bytes per second; 0: none
	Log        Bytes    `yaml:"log"`         // size of the write-ahead log; 0: 64M
	Admin      string   `yaml:"admin"`       // loopback HOST:PORT of the dashboard; empty: none

	New     bool        `yaml:"-"` // create the volume
	Salvage bool        `yaml:"-"` // open a copy whose log is damaged, and resync it
	Logger  *zap.Logger `yaml:"-"` // nil: nothing is logged
	// LogLevel, if set, lets the dashboard change the level of Logger.
	LogLevel *zap.AtomicLevel `yaml:"-"`

	AcceptSecretFile string `yaml:"accept-secret-file"` // a second key to accept while the secret is rotated
	Restored         bool   `yaml:"-"`                  // the directory is empty, or comes from a backup or snapshot
	ForceSurvivor    bool   `yaml:"-"`                  // rebuild the volume from this copy alone
	// Verbosity and LogFormat are for the program that builds Logger. Start ignores them.
	Verbosity string `yaml:"log-level"`
	LogFormat string `yaml:"log-format"`

	DiskTimeout time.Duration `yaml:"disk-timeout"` // deadline of a disk operation; at least 1s; 0: DefaultDiskTimeout
	Exclusive   bool          `yaml:"exclusive"`    // refuse a second writer; on unless MultiConn, or stated as false
	Insecure    bool          `yaml:"insecure"`     // listen beyond loopback without SecretFile or TLSClients

	// These say that the file or the command line has the key, so that its false is not just the zero value.
	statesExclusive, statesRequireTLS bool
}

func init() { stated.Flag = func(s stated.Settings, name string) { s.(*Config).state(name) } }

// state records that the file or the command line has a key.
func (cfg *Config) state(key string) {
	cfg.statesExclusive = cfg.statesExclusive || key == "exclusive"
	cfg.statesRequireTLS = cfg.statesRequireTLS || key == "require-tls"
}

// exclusive reports whether the node asks for a single writer.
func (cfg *Config) exclusive() bool { return cfg.Exclusive || !cfg.statesExclusive && !cfg.MultiConn }

// ErrConfig is wrapped by errors about a Config.
var ErrConfig = errors.New("invalid settings")

// parsed is a validated Config.
type parsed struct {
	bindings         []rail.Binding
	listen           []string                  // where each binding listens, and is dialed
	members          []replica.Name            // this node first
	addresses        map[replica.Name][]string // of each peer, its name first
	level            replica.Level
	secret, accepted []byte
	tls              *clientTLS // of NBD; nil: none
}

// checkAddress validates an address that other nodes dial.
func checkAddress(address string) error {
	host, port, err := net.SplitHostPort(address)
	number, _ := strconv.Atoi(port)
	if err != nil || host == "" || number < 1 || number > 65535 || strings.ContainsFunc(host, unicode.IsSpace) {
		return fmt.Errorf("%q needs a host and a port, like 10.0.0.2:7400 or [fd00::2]:7400", address)
	}
	return nil
}

func (p *parsed) addRail(text string) error {
	where, _, _ := strings.Cut(text, ",")
	listen, dialed, proxied := strings.Cut(strings.TrimSpace(where), "=")
	binding, err := rail.ParseBinding(listen + text[len(where):])
	if err != nil {
		return err
	}
	if proxied {
		rail.Advertised(dialed)(&binding)
	} else {
		dialed = listen
	}
	p.bindings, p.listen = append(p.bindings, binding), append(p.listen, listen, dialed)
	if len(p.members) > 0 {
		return nil
	}
	p.members = append(p.members, replica.Name(dialed))
	return checkAddress(dialed)
}

func (p *parsed) addPeer(text string) error {
	list := strings.Split(text, ",")
	for i := range list {
		list[i] = strings.TrimSpace(list[i])
		if err := checkAddress(list[i]); err != nil {
			return err
		}
	}
	name := replica.Name(list[0])
	switch {
	case name == p.members[0]:
		return fmt.Errorf("%q is this node; list only the others", name)
	case slices.Contains(p.members, name):
		return fmt.Errorf("%q is listed twice", name)
	}
	p.members = append(p.members, name)
	p.addresses[name] = list
	return nil
}

// expandPaths resolves the home directory in all paths.
func (cfg *Config) expandPaths() (err error) {
	cfg.Data, err = home.Data(cfg.Data)
	if err != nil {
		return fmt.Errorf("%w: data: %w", ErrConfig, err)
	}
	file := func(path string) string {
		expanded, failure := home.File(path)
		err = cmp.Or(err, failure)
		return expanded
	}
	for _, path := range []*string{&cfg.SecretFile, &cfg.AcceptSecretFile, &cfg.TLSCert, &cfg.TLSKey, &cfg.TLSClients} {
		*path = file(*path)
	}
	cfg.NBD = slices.Clone(cfg.NBD)
	for i, address := range cfg.NBD {
		if path, ok := strings.CutPrefix(address, "unix:"); ok {
			cfg.NBD[i] = "unix:" + file(path)
		}
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	return nil
}

func (cfg *Config) parse() (p parsed, err error) {
	refuse := func(format string, args ...any) (parsed, error) {
		return p, fmt.Errorf("%w: %w", ErrConfig, fmt.Errorf(format, args...))
	}
	switch {
	case cfg.Data == "":
		return refuse("data is required")
	case cfg.Volume == "":
		return refuse("volume is required")
	case cfg.Size <= 0 || cfg.Size%replica.Extent != 0:
		return refuse("size is %d bytes; it must be a positive multiple of 64K", cfg.Size)
	case cfg.Log != 0 && cfg.Log < minLog:
		return refuse("log-size is %d bytes; it must be at least 8M", cfg.Log)
	case cfg.DiskTimeout != 0 && cfg.DiskTimeout < minDiskTimeout:
		return refuse("disk-timeout is %v; it must be at least %v", cfg.DiskTimeout, minDiskTimeout)
	case cfg.Exclusive && cfg.MultiConn:
		return refuse("exclusive allows one writing connection and multi-conn several: set only one of them")
	case len(cfg.Rails) == 0:
		return refuse("at least one rail is required")
	case cfg.New && (cfg.Restored || cfg.ForceSurvivor):
		return refuse("--new creates an empty volume, and excludes --restored and --force-survivor")
	case cfg.New && len(cfg.Peers) >= replica.MaxMembers:
		return refuse("%d peers; a volume has at most %d members", len(cfg.Peers), replica.MaxMembers)
	}
	for _, text := range cfg.Rails {
		if err := p.addRail(text); err != nil {
			return refuse("rail: %w", err)
		}
	}
	p.addresses = make(map[replica.Name][]string)
	for _, text := range cfg.Peers {
		if err := p.addPeer(text); err != nil {
			return refuse("peer: %w", err)
		}
	}
	switch strings.ToUpper(cfg.Level) {
	case "A":
		p.level = replica.LevelA
	case "B":
		p.level = replica.LevelB
	case "C", "":
		p.level = replica.LevelC
	default:
		return refuse("level is %q: must be A, B or C", cfg.Level)
	}
	if p.secret, p.accepted, err = cfg.secrets(); err != nil {
		return refuse("%w", err)
	}
	if p.tls, err = cfg.loadClientTLS(); err != nil {
		return refuse("%w", err)
	}
	if err := cfg.checkCredentials(p.listen, p.secret); err != nil {
		return refuse("%w", err)
	}
	return p, nil
}
