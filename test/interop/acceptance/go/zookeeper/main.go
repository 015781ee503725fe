// Uses go-zookeeper, including its parsers of the four-letter words. Argument: the connection string.
package main

import (
	"os"
	"strings"
	"sync"
	"time"

	. "acceptance/harness"
	"github.com/go-zookeeper/zk"
)

var servers = strings.Split(os.Args[1], ",")
var open = zk.WorldACL(zk.PermAll)

type silent struct{}

func (silent) Printf(string, ...any) {}
func connect() *zk.Conn {
	c, _, err := zk.Connect(servers, 10*time.Second, zk.WithLogger(silent{}))
	Must(err)
	return c
}
func next(events <-chan zk.Event) zk.EventType {
	select {
	case e := <-events:
		return e.Type
	case <-time.After(20 * time.Second):
		panic("no event")
	}
}

func main() {
	c := connect()
	Check("znodes", func() {
		Get(c.Create("/go", nil, 0, open))
		data, stat, err := c.Get("/go")
		Expect(err == nil && data == nil && stat.Version == 0, data, err)
		Get(c.Set("/go", []byte("x"), 0))
		_, err = c.Set("/go", nil, 0)
		Expect(err == zk.ErrBadVersion, err)
		Get(c.Sync("/go"))
		Get(c.CreateProtectedEphemeralSequential("/go/e", nil, open))
	})
	Check("container", func() { Get(c.CreateContainer("/go/c", nil, zk.FlagContainer, open)) })
	Check("ttl", func() { Get(c.CreateTTL("/go/t", nil, zk.FlagTTL, open, time.Minute)) })
	Check("multi", func() {
		Get(c.Multi(&zk.CreateRequest{Path: "/go/m", Acl: open}, &zk.SetDataRequest{Path: "/go/m", Version: -1}, &zk.CheckVersionRequest{Path: "/go/m", Version: 1}))
		r, err := c.Multi(&zk.DeleteRequest{Path: "/go/m", Version: -1}, &zk.CreateRequest{Path: "/go", Acl: open})
		Expect(err == zk.ErrNodeExists && len(r) == 2, err, r)
	})
	Check("digest", func() {
		Get(c.Create("/go/secret", nil, 0, zk.DigestACL(zk.PermAll, "u", "p")))
		_, _, err := c.Get("/go/secret")
		Expect(err == zk.ErrNoAuth, err)
		Must(c.AddAuth("digest", []byte("u:p")))
		_, _, err = c.Get("/go/secret")
		Must(err)
	})
	Check("lock", func() {
		var all sync.WaitGroup
		count := 0
		for range 4 {
			all.Go(func() {
				lock := zk.NewLock(connect(), "/go/lock", open)
				for j := 0; j < 25 && lock.Lock() == nil; j++ {
					n := count
					time.Sleep(time.Millisecond)
					count = n + 1
					lock.Unlock()
				}
			})
		}
		all.Wait()
		Expect(count == 100, count)
	})
	Check("ruok", func() { Expect(zk.FLWRuok(servers, 3*time.Second)[0]) })
	Check("cons", func() {
		all, _ := zk.FLWCons(servers, 3*time.Second)
		n := 0
		for _, one := range all {
			Must(one.Error)
			n += len(one.Clients)
		}
		Expect(n >= 5, n, " of 5 sessions are listed")
	})
	Check("watches-after-a-leader-kill", func() {
		var watches []<-chan zk.Event
		for range 9 {
			_, _, events, err := connect().GetW("/go")
			Must(err)
			watches = append(watches, events)
		}
		id := c.SessionID()
		Request("restart-leader")
		for range 30 {
			time.Sleep(500 * time.Millisecond)
			if _, err := c.Set("/go", nil, -1); err == nil {
				break
			}
		}
		for _, events := range watches {
			Expect(next(events) == zk.EventNodeDataChanged, "another event")
		}
		Expect(c.SessionID() == id, "a new session")
	})
}
