package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/cli"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/stretchr/testify/require"
	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	policy "k8s.io/api/policy/v1"
	"sigs.k8s.io/yaml"
)

// These tests run the image of a release as a container engine does: its root file system,
// user, variables and command, each container in a network of its own. RELEASE is the
// directory of the release. They need root and change the network that they run in, so
// .ci/install gives them one of their own.

// patience is how long a busy machine may take to form a cluster.
const patience = 3 * time.Minute

// bridge is the containers' network; the last number of an address is the container's.
const bridge = "10.77.0."

// engine runs containers of one image.
type engine struct {
	image v1.Image
	env   []string // of the image
	run   v1.Config
	names []string // lines of /etc/hosts
	next  int
}

type container struct {
	name, addr, root string
	env              []string
	process          *exec.Cmd
	ended            chan error
}

func newEngine(t *testing.T) *engine {
	release := os.Getenv("RELEASE")
	if release == "" {
		t.Skip("RELEASE names no release")
	}
	files, err := filepath.Glob(filepath.Join(release, "*_linux_*.image.tar"))
	require.NoError(t, err)
	require.Len(t, files, 1)
	image, err := tarball.ImageFromPath(files[0], nil)
	require.NoError(t, err)
	config, err := image.ConfigFile()
	require.NoError(t, err)
	require.NotContains(t, []string{"", "0", "root"}, config.Config.User)
	system(t, "ip", "link", "set", "lo", "up")
	system(t, "ip", "link", "add", "containers", "type", "bridge")
	t.Cleanup(func() { system(t, "ip", "link", "del", "containers") })
	system(t, "ip", "addr", "add", bridge+"1/24", "dev", "containers")
	system(t, "ip", "link", "set", "containers", "up")
	return &engine{image: image, env: config.Config.Env, run: config.Config, next: 2}
}

func system(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.Command(name, args...).CombinedOutput()
	require.NoError(t, err, "%s %s: %s", name, strings.Join(args, " "), out)
	return string(out)
}

// create unpacks the image for a container that others know by names. All are created before
// one starts.
func (e *engine) create(t *testing.T, name string, env []string, names ...string) *container {
	c := &container{name: name, addr: fmt.Sprint(bridge, e.next), root: t.TempDir(), env: append(e.env[:len(e.env):len(e.env)], env...)}
	e.next++
	e.names = append(e.names, c.addr+" "+strings.Join(append(names, name), " "))
	unpack := exec.Command("tar", "-x", "-C", c.root)
	unpack.Stdin = mutate.Extract(e.image)
	out, err := unpack.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.NoError(t, os.Chmod(c.root, 0o755))
	require.NoError(t, os.Mkdir(filepath.Join(c.root, "proc"), 0o755))
	return c
}

// enter gives a process a network, a host name and a root of its own, once it is told to.
const enter = `PATH=/usr/sbin:/usr/bin:/sbin:/bin
root=$1 addr=$2 name=$3 user=$4; shift 4
echo separate; read -r _
hostname "$name"
ip link set lo up; ip addr add "$addr/24" dev eth0; ip link set eth0 up
mount -t proc proc "$root/proc"
exec chroot --userspec="$user" "$root" "$@"`

func (e *engine) start(t *testing.T, c *container) {
	hosts := "127.0.0.1 localhost\n" + strings.Join(e.names, "\n") + "\n"
	require.NoError(t, os.WriteFile(filepath.Join(c.root, "etc/hosts"), []byte(hosts), 0o644))
	args := append([]string{"-n", "-m", "-u", "sh", "-ec", enter, "sh", c.root, c.addr, c.name, e.run.User}, append(e.run.Entrypoint, e.run.Cmd...)...)
	c.process = exec.Command("unshare", args...)
	c.process.Env = c.env
	var log strings.Builder
	c.process.Stderr = &log
	in, err := c.process.StdinPipe()
	require.NoError(t, err)
	out, err := c.process.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, c.process.Start())
	said := bufio.NewReader(out)
	_, err = said.ReadString('\n')
	require.NoError(t, err)
	c.ended = make(chan error, 1)
	go func() {
		io.Copy(io.Discard, said)
		c.ended <- c.process.Wait()
	}()
	t.Cleanup(func() {
		c.process.Process.Signal(syscall.SIGTERM)
		if err := <-c.ended; err != nil || t.Failed() {
			t.Errorf("%s ended: %v\n%s", c.name, err, log.String())
		}
	})
	end := "c" + c.addr[len(bridge):]
	system(t, "ip", "link", "add", end, "type", "veth", "peer", "name", "eth0", "netns", fmt.Sprint(c.process.Process.Pid))
	system(t, "ip", "link", "set", end, "master", "containers", "up")
	_, err = io.WriteString(in, "go on\n")
	require.NoError(t, err)
}

// publish lets this machine's programs connect to a container's port.
func (c *container) publish(t *testing.T, host, port string) {
	ln, err := net.Listen("tcp", "127.0.0.1:"+host)
	require.NoError(t, err)
	t.Cleanup(func() { ln.Close() })
	go func() {
		for {
			client, err := ln.Accept()
			if err != nil {
				return
			}
			node, err := net.Dial("tcp", net.JoinHostPort(c.addr, port))
			if err != nil {
				client.Close()
				continue
			}
			go func() { io.Copy(node, client); node.Close() }()
			go func() { io.Copy(client, node); client.Close() }()
		}
	}()
}

// await waits until a container passes a check. One that ends does not.
func (c *container) await(t *testing.T, check func() error) {
	t.Helper()
	for begin := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		err := check()
		if err == nil {
			return
		}
		require.Less(t, time.Since(begin), patience, "%s: %v", c.name, err)
		select {
		case end := <-c.ended:
			c.ended <- end
			require.Fail(t, "the container ended", "%s: %v", c.name, err)
		default:
		}
	}
}

// awaitHealthy runs the image's health check inside the container.
func (e *engine) awaitHealthy(t *testing.T, c *container) {
	t.Helper()
	require.Equal(t, "CMD", e.run.Healthcheck.Test[0])
	c.await(t, func() error {
		check := exec.Command("nsenter", append([]string{"-t", fmt.Sprint(c.process.Process.Pid), "-n", "chroot", c.root}, e.run.Healthcheck.Test[1:]...)...)
		check.Env = append(c.env[:len(c.env):len(c.env)], "PATH="+os.Getenv("PATH"))
		if out, err := check.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
}

// chronik runs a client in the container's root, which knows the others' names, and in this
// machine's network.
func (c *container) chronik(t *testing.T, bootstrap, in string, args ...string) string {
	t.Helper()
	cmd := exec.Command("chroot", append([]string{c.root, "/usr/bin/chronik"}, args...)...)
	cmd.Env = append(os.Environ(), "CHRONIK_BOOTSTRAP="+bootstrap)
	cmd.Stdin = strings.NewReader(in)
	var errOut strings.Builder
	cmd.Stderr = &errOut
	out, err := cmd.Output()
	require.NoError(t, err, "%s", errOut.String())
	return string(out)
}

// Goal: the image runs as OpenShift runs it, under an arbitrary user in group 0, and its health
// check follows the admin API to another port.
func TestImageWithAnotherUserAndAdminPort(t *testing.T) {
	e := newEngine(t)
	e.run.User = "1000660000:0"
	c := e.create(t, "chronik", []string{"CHRONIK_ADMIN_ADDR=0.0.0.0:9700"})
	e.start(t, c)
	e.awaitHealthy(t, c)
}

// Goal: the image runs a node without any setting, for clients on the same machine.
func TestImage(t *testing.T) {
	e := newEngine(t)
	c := e.create(t, "chronik", nil)
	e.start(t, c)
	c.publish(t, "9092", "9092")
	e.awaitHealthy(t, c)
	c.chronik(t, "localhost:9092", "hello\n", "produce", "greetings")
	require.Equal(t, "hello\n", c.chronik(t, "localhost:9092", "", "consume", "greetings", "--until-end"))
}

// Goal: the compose file gives a cluster of three that programs on the machine and other
// containers use.
func TestCompose(t *testing.T) {
	options, err := cli.NewProjectOptions([]string{"../compose.yaml"})
	require.NoError(t, err)
	project, err := options.LoadProject(t.Context())
	require.NoError(t, err)
	e := newEngine(t)
	var all []*container
	for _, name := range project.ServiceNames() {
		service := project.Services[name]
		require.Equal(t, "chronik:latest", service.Image)
		require.Equal(t, "unless-stopped", service.Restart)
		require.Equal(t, project.Name, *service.Environment["CHRONIK_CLUSTER_NAME"])
		require.Equal(t, []string{"/var/lib/chronik"}, []string{service.Volumes[0].Target})
		require.Contains(t, e.run.Volumes, service.Volumes[0].Target)
		var env []string
		for key, value := range service.Environment {
			env = append(env, key+"="+*value)
		}
		c := e.create(t, service.Hostname, env, name)
		for _, p := range service.Ports {
			c.publish(t, p.Published, fmt.Sprint(p.Target))
		}
		all = append(all, c)
	}
	require.Len(t, all, 3)
	for _, c := range all {
		e.start(t, c)
	}
	for _, c := range all {
		e.awaitHealthy(t, c)
	}
	all[0].chronik(t, "localhost:9092", "hello\n", "produce", "greetings")
	for _, addr := range []string{"localhost:19092", "localhost:29092", "chronik2:9095"} {
		require.Equal(t, "hello\n", all[0].chronik(t, addr, "", "consume", "greetings", "--until-end"), addr)
	}
	require.Contains(t, all[0].chronik(t, "", "", "cluster", "status"), "3 nodes")
}

// Goal: what the Kubernetes file says is known to Kubernetes, and its pods form a cluster
// whose readiness the kubelet sees.
func TestKubernetes(t *testing.T) {
	raw, err := os.ReadFile("../kubernetes.yaml")
	require.NoError(t, err)
	set := &apps.StatefulSet{}
	services := map[string]bool{}
	for _, document := range strings.Split(string(raw), "\n---\n") {
		kind := regexp.MustCompile(`(?m)^kind: (.*)$`).FindStringSubmatch(document)[1]
		object := map[string]any{
			"Service": &core.Service{}, "PodDisruptionBudget": &policy.PodDisruptionBudget{}, "NetworkPolicy": &networking.NetworkPolicy{}, "StatefulSet": set,
		}[kind]
		require.NotNil(t, object, kind)
		require.NoError(t, yaml.UnmarshalStrict([]byte(document), object), kind)
		if s, ok := object.(*core.Service); ok {
			services[s.Name] = true
			require.Equal(t, s.Spec.Selector, s.Labels)
			require.Equal(t, s.Spec.ClusterIP == core.ClusterIPNone, s.Spec.PublishNotReadyAddresses, "pods have names before they are ready")
		}
	}
	require.True(t, services[set.Spec.ServiceName])
	require.Equal(t, set.Spec.Selector.MatchLabels, set.Spec.Template.Labels)
	spec := set.Spec.Template.Spec.Containers[0]
	require.Equal(t, set.Spec.VolumeClaimTemplates[0].Name, spec.VolumeMounts[0].Name)
	require.Equal(t, "chronik:VERSION", spec.Image, "a release fills in its version")
	require.Nil(t, set.Spec.Template.Spec.SecurityContext.RunAsUser, "OpenShift assigns the user")
	require.GreaterOrEqual(t, set.Spec.MinReadySeconds, int32(10))
	require.GreaterOrEqual(t, (spec.ReadinessProbe.SuccessThreshold-1)*spec.ReadinessProbe.PeriodSeconds, set.Spec.MinReadySeconds)

	e := newEngine(t)
	require.Regexp(t, `^\d+:\d+$`, e.run.User, "runAsNonRoot needs a numeric user")
	require.Contains(t, e.run.Volumes, spec.VolumeMounts[0].MountPath)
	var all []*container
	for i := range *set.Spec.Replicas {
		pod := fmt.Sprintf("%s-%d", set.Name, i)
		host := pod + "." + set.Spec.ServiceName
		all = append(all, e.create(t, pod, podEnv(spec.Env, pod), host, host+".default.svc"))
	}
	for _, c := range all {
		e.start(t, c)
	}
	probe := spec.ReadinessProbe.HTTPGet
	for _, c := range all {
		url := fmt.Sprintf("http://%s:%d%s", c.addr, portOf(t, &spec, probe.Port.StrVal), probe.Path)
		c.await(t, func() error {
			resp, err := http.Get(url)
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			if resp.StatusCode != http.StatusOK {
				return errors.New(resp.Status)
			}
			return nil
		})
	}
	all[0].chronik(t, "", "", "cluster", "can-stop", "chronik-2", "--wait=1m", "--admin=chronik-0.chronik-nodes")
	client := "chronik-0.chronik-nodes.default.svc:9092"
	all[0].chronik(t, client, "hello\n", "produce", "greetings")
	require.Equal(t, "hello\n", all[0].chronik(t, client, "", "consume", "greetings", "--until-end"))
}

// podEnv returns a pod's variables, which may name earlier ones.
func podEnv(vars []core.EnvVar, pod string) []string {
	known := map[string]string{}
	var env []string
	for _, v := range vars {
		value := regexp.MustCompile(`\$\((\w+)\)`).ReplaceAllStringFunc(v.Value, func(ref string) string { return known[ref[2:len(ref)-1]] })
		if v.ValueFrom != nil {
			value = map[string]string{"metadata.name": pod, "metadata.namespace": "default"}[v.ValueFrom.FieldRef.FieldPath]
		}
		known[v.Name] = value
		env = append(env, v.Name+"="+value)
	}
	return env
}

func portOf(t *testing.T, c *core.Container, name string) int32 {
	for _, p := range c.Ports {
		if p.Name == name {
			return p.ContainerPort
		}
	}
	require.Fail(t, "no port "+name)
	return 0
}
