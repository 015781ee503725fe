// Uses rocketmq-client-go with its default settings, as an application would.
// Arguments: the name servers, the leaders, an access key and its secret key.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	. "acceptance/harness"
	rmq "github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/admin"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/apache/rocketmq-client-go/v2/rlog"
)

var (
	names   = strings.Split(os.Args[1], ";")
	leaders = strings.Split(os.Args[2], ";")
	ctx     = context.Background()
	keys    = primitive.Credentials{AccessKey: os.Args[3], SecretKey: os.Args[4]}
)

func resolver() primitive.NsResolver { return primitive.NewPassthroughResolver(names) }

var administrator admin.Admin

func topic(name string) string {
	for _, address := range leaders {
		Must(administrator.CreateTopic(ctx, admin.WithTopicCreate(name), admin.WithBrokerAddrCreate(address)))
	}
	time.Sleep(2 * time.Second)
	return name
}

func producerOptions(name string, more ...producer.Option) []producer.Option {
	return append([]producer.Option{producer.WithNsResolver(resolver()), producer.WithGroupName("p-" + name), producer.WithInstanceName("p-" + name), producer.WithCredentials(keys)}, more...)
}

func sender(name string, more ...producer.Option) rmq.Producer {
	p := Get(rmq.NewProducer(producerOptions(name, more...)...))
	Must(p.Start())
	return p
}

func send(p rmq.Producer, messages ...*primitive.Message) *primitive.SendResult {
	r := Get(p.SendSync(ctx, messages...))
	Expect(r.Status == primitive.SendOK, "status ", r.Status)
	return r
}

func text(topic string, body any) *primitive.Message {
	return primitive.NewMessage(topic, []byte(fmt.Sprint(body)))
}

type inbox struct {
	sync.Mutex
	all []*primitive.MessageExt
	at  []time.Time
	c   rmq.PushConsumer
}

func (b *inbox) count() int { b.Lock(); defer b.Unlock(); return len(b.all) }

func (b *inbox) wait(n, seconds int) {
	for end := time.Now().Add(time.Duration(seconds) * time.Second); b.count() < n && time.Now().Before(end); {
		time.Sleep(100 * time.Millisecond)
	}
	time.Sleep(time.Second)
	Expect(b.count() == n, "received ", b.count(), " of ", n)
}

type handler func(*primitive.MessageExt) consumer.ConsumeResult

// For a consumer that starts while messages are sent: by default, it can skip the first ones.
var fromFirst = consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset)

func listen(group, topic string, selector consumer.MessageSelector, handle handler, more ...consumer.Option) *inbox {
	options := []consumer.Option{consumer.WithNsResolver(resolver()), consumer.WithGroupName(group), consumer.WithInstance("c-" + group), consumer.WithCredentials(keys)}
	b := &inbox{c: Get(rmq.NewPushConsumer(append(options, more...)...))}
	Must(b.c.Subscribe(topic, selector, func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		b.Lock()
		for _, m := range messages {
			b.all, b.at = append(b.all, m), append(b.at, time.Now())
		}
		b.Unlock()
		if handle != nil {
			return handle(messages[0]), nil
		}
		return consumer.ConsumeSuccess, nil
	}))
	Must(b.c.Start())
	return b
}

var every = consumer.MessageSelector{}

// Its name differs between versions.
const undecided = primitive.RollbackMessageState + 1

type decider struct{}

func (decider) ExecuteLocalTransaction(m *primitive.Message) primitive.LocalTransactionState {
	return map[string]primitive.LocalTransactionState{"commit": primitive.CommitMessageState, "rollback": primitive.RollbackMessageState, "later-commit": undecided, "later-rollback": undecided}[string(m.Body)]
}

func (decider) CheckLocalTransaction(m *primitive.MessageExt) primitive.LocalTransactionState {
	if string(m.Body) == "later-commit" {
		return primitive.CommitMessageState
	}
	return primitive.RollbackMessageState
}

var checks = map[string]func(){
	"sync-async-oneway": func() {
		t := topic("plain")
		p := sender(t)
		for i := range 20 {
			send(p, text(t, i).WithKeys([]string{"k1", "k2"}).WithTag("a"))
			Must(p.SendAsync(ctx, func(context.Context, *primitive.SendResult, error) {}, text(t, i)))
			Must(p.SendOneWay(ctx, text(t, i)))
		}
		listen(t, t, every, nil).wait(60, 40)
	},
	"auto-created-topic": func() {
		t := "auto"
		p := sender(t)
		for i := range 16 {
			send(p, text(t, i))
		}
		time.Sleep(2 * time.Second)
		listen(t, t, every, nil).wait(16, 70)
	},
	"batch": func() {
		t := topic("batch")
		send(sender(t), text(t, 1).WithTag("a"), text(t, 2).WithTag("b"), text(t, 3).WithTag("a"))
		listen(t, t, consumer.MessageSelector{Type: consumer.TAG, Expression: "a"}, nil).wait(2, 40)
	},
	"compressed": func() {
		t := topic("large")
		body := strings.Repeat("0123456789", 50000)
		send(sender(t), text(t, body))
		b := listen(t, t, every, nil)
		b.wait(1, 40)
		Expect(string(b.all[0].Body) == body, "the length is ", len(b.all[0].Body))
	},
	"tags": func() {
		t := topic("tags")
		p := sender(t)
		for i := range 30 {
			send(p, text(t, i).WithTag([]string{"TagA", "订单", "TagC"}[i%3]))
		}
		listen(t, t, consumer.MessageSelector{Type: consumer.TAG, Expression: "TagA || 订单"}, nil).wait(20, 40)
	},
	"sql": func() {
		t := topic("sql")
		p := sender(t)
		for i := range 10 {
			m := text(t, i)
			m.WithProperty("n", fmt.Sprint(i))
			send(p, m)
		}
		b := listen(t, t, consumer.MessageSelector{Type: consumer.SQL92, Expression: "n >= 7"}, nil)
		time.Sleep(30 * time.Second)
		b.wait(3, 30)
	},
	"orderly": func() {
		t := topic("order")
		p := sender(t, producer.WithQueueSelector(producer.NewHashQueueSelector()))
		for i := range 100 {
			send(p, text(t, fmt.Sprintf("%03d", i)).WithShardingKey(fmt.Sprint(i%5)))
		}
		b := listen(t, t, every, nil, consumer.WithConsumerOrder(true))
		b.wait(100, 60)
		last := map[string]string{}
		for _, m := range b.all {
			Expect(string(m.Body) > last[m.GetShardingKey()], "out of order")
			last[m.GetShardingKey()] = string(m.Body)
		}
	},
	"broadcast": func() {
		t := topic("broadcast")
		mode := consumer.WithConsumerModel(consumer.BroadCasting)
		a, b := listen(t, t, every, nil, mode), listen(t, t, every, nil, mode, consumer.WithInstance("second"+t))
		time.Sleep(5 * time.Second)
		p := sender(t)
		for i := range 16 {
			send(p, text(t, i))
		}
		a.wait(16, 40)
		b.wait(16, 40)
	},
	"delay": func() {
		t := topic("delay")
		b, start := listen(t, t, every, nil), time.Now()
		send(sender(t), text(t, 1).WithDelayTimeLevel(3))
		b.wait(1, 40)
		Expect(b.at[0].Sub(start) > 9*time.Second, "arrived after ", b.at[0].Sub(start))
	},
	"retry-and-dead-letter": func() {
		t := topic("retry")
		b := listen(t, t, every, func(*primitive.MessageExt) consumer.ConsumeResult { return consumer.ConsumeRetryLater }, consumer.WithMaxReconsumeTimes(1), fromFirst)
		send(sender(t), text(t, 1))
		b.wait(2, 90)
		Expect(b.all[1].ReconsumeTimes == 1 && b.all[1].Topic == t, b.all[1])
		time.Sleep(3 * time.Second)
		listen("dead"+t, "%DLQ%"+t, every, nil).wait(1, 40)
	},
	"retry-of-a-compressed-message": func() {
		t := topic("retrybig")
		body := strings.Repeat("0123456789", 5000)
		b := listen(t, t, every, func(m *primitive.MessageExt) consumer.ConsumeResult {
			if m.ReconsumeTimes == 0 {
				return consumer.ConsumeRetryLater
			}
			return consumer.ConsumeSuccess
		}, fromFirst)
		send(sender(t), text(t, body))
		b.wait(2, 90)
		Expect(string(b.all[1].Body) == body, "the length is ", len(b.all[1].Body))
	},
	"transactions": func() {
		t := topic("tx")
		p := Get(rmq.NewTransactionProducer(decider{}, producerOptions(t)...))
		Must(p.Start())
		b := listen(t, t, every, nil, fromFirst)
		for _, body := range []string{"commit", "rollback", "later-commit", "later-rollback"} {
			Get(p.SendMessageInTransaction(ctx, text(t, body)))
		}
		b.wait(1, 5)
		b.wait(2, 100)
		Expect(string(b.all[1].Body) == "later-commit", string(b.all[1].Body))
	},
	"offsets-survive-a-restart": func() {
		t := topic("offsets")
		p := sender(t)
		for i := range 32 {
			send(p, text(t, i))
		}
		b := listen(t, t, every, nil)
		b.wait(32, 40)
		Must(b.c.Shutdown())
		send(p, text(t, "one more"))
		listen(t, t, every, nil, consumer.WithInstance("again"+t)).wait(1, 40)
	},
	"from-timestamp": func() {
		t := topic("time")
		p := sender(t)
		send(p, text(t, "old"))
		time.Sleep(2 * time.Second)
		from := time.Now().Format("20060102150405")
		send(p, text(t, "new"))
		b := listen(t, t, every, nil, consumer.WithConsumeFromWhere(consumer.ConsumeFromTimestamp), consumer.WithConsumeTimestamp(from))
		time.Sleep(8 * time.Second)
		Expect(b.count() >= 1, "received nothing")
	},
	"pull": func() {
		t := topic("pull")
		p := sender(t)
		for i := range 32 {
			send(p, text(t, i))
		}
		c := Get(rmq.NewPullConsumer(consumer.WithNsResolver(resolver()), consumer.WithGroupName(t), consumer.WithInstance("c"+t), consumer.WithCredentials(keys)))
		Must(c.Subscribe(t, every))
		Must(c.Start())
		n := 0
		for end := time.Now().Add(40 * time.Second); n < 32 && time.Now().Before(end); {
			if r, err := c.Poll(ctx, time.Second); err == nil {
				n += len(r.GetMsgList())
				c.ACK(ctx, r, consumer.ConsumeSuccess)
			}
		}
		Expect(n == 32, "polled ", n)
	},
	"request-reply": func() {
		t := topic("rpc")
		replier, asker := sender("r"+t), sender(t)
		listen(t, t, every, func(m *primitive.MessageExt) consumer.ConsumeResult {
			reply, err := consumer.CreateReplyMessage(m, []byte("pong"))
			if err == nil {
				reply.Body = []byte("pong") // CreateReplyMessage drops it.
				_, err = replier.SendSync(ctx, reply)
			}
			if err != nil {
				fmt.Fprintln(os.Stderr, "replier:", err)
			}
			return consumer.ConsumeSuccess
		})
		send(asker, text(topic("warm"), 1))
		time.Sleep(35 * time.Second)
		reply := Get(asker.Request(ctx, 10*time.Second, text(t, "ping")))
		Expect(string(reply.Body) == "pong", string(reply.Body))
	},
	"namespace": func() {
		t := topic("ns%orders")
		space, short, _ := strings.Cut(t, "%")
		send(sender("ns", producer.WithNamespace(space)), text(short, 1))
		listen("ns", short, every, nil, consumer.WithNamespace(space)).wait(1, 40)
	},
	"trace": func() {
		t := topic("trace")
		config := &primitive.TraceConfig{Access: primitive.Local, Resolver: resolver(), Credentials: keys, GroupName: "trace"}
		id := send(sender(t, producer.WithTrace(config)), text(t, 1)).MsgID
		b := listen("read"+t, "RMQ_SYS_TRACE_TOPIC", every, nil, fromFirst)
		for range 40 {
			time.Sleep(time.Second)
			b.Lock()
			all := b.all
			b.Unlock()
			for _, m := range all {
				if strings.Contains(string(m.Body), id) {
					return
				}
			}
		}
		panic("no trace record")
	},
	"admin": func() {
		t := topic("admin")
		Expect(strings.Contains(strings.Join(Get(administrator.FetchAllTopicList(ctx)).TopicList, " "), t), "not listed")
		Expect(len(Get(administrator.FetchPublishMessageQueues(ctx, t))) == 16, "not 16 queues")
		listen(t, t, every, nil)
		time.Sleep(3 * time.Second)
		_, has := Get(administrator.GetAllSubscriptionGroup(ctx, leaders[0], 3*time.Second)).SubscriptionGroupTable[t]
		Expect(has, "the group is not listed")
		for _, address := range leaders {
			Must(administrator.DeleteTopic(ctx, admin.WithTopicDelete(t), admin.WithBrokerAddrDelete(address), admin.WithNameSrvAddr(names)))
		}
		time.Sleep(2 * time.Second)
		Expect(!strings.Contains(strings.Join(Get(administrator.FetchAllTopicList(ctx)).TopicList, " ")+" ", " "+t+" "), "still listed")
	},
}

func main() {
	rlog.SetLogLevel("warn")
	Must(rlog.SetOutputPath(os.Getenv("HOME") + "/client.log"))
	administrator = Get(admin.NewAdmin(admin.WithResolver(resolver()), admin.WithCredentials(keys)))
	// The admin client signs its requests only after this call.
	Get(administrator.GetAllSubscriptionGroup(ctx, leaders[0], 10*time.Second))
	var all sync.WaitGroup
	for name, run := range checks {
		time.Sleep(200 * time.Millisecond)
		all.Go(func() { Check(name, run) })
	}
	all.Wait()
}
