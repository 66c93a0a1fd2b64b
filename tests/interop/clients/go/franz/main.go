// SPDX-License-Identifier: Apache-2.0

// The driver of franz-go.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	. "clients/steps"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

var ctx = context.Background()

type driver struct {
	writer, reader *kgo.Client
	session        *kgo.GroupTransactSession // set when one client reads and writes
	admin          *kadm.Client
	owned          sync.Map
}

func options(more ...kgo.Opt) []kgo.Opt {
	if config := TLS(); config != nil {
		more = append(more, kgo.DialTLSConfig(config))
	}
	switch Mechanism {
	case "PLAIN":
		more = append(more, kgo.SASL(plain.Auth{User: User, Pass: Password}.AsMechanism()))
	case "SCRAM-SHA-256":
		more = append(more, kgo.SASL(scram.Auth{User: User, Pass: Password}.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		more = append(more, kgo.SASL(scram.Auth{User: User, Pass: Password}.AsSha512Mechanism()))
	}
	return append(more, kgo.SeedBrokers(strings.Split(os.Args[1], ",")...),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(100*time.Millisecond),
		kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, nil)))
}

func (d *driver) producer(codec, kind string) {
	all := options(kgo.ProducerBatchCompression(map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}[codec]))
	switch kind {
	case "plain":
		all = append(all, kgo.DisableIdempotentWrite())
	case "transactional":
		all = append(all, kgo.TransactionalID("writer"))
	}
	d.writer = Must(kgo.NewClient(all...))
	if Mechanism != "" {
		Check(d.writer.Ping(ctx)) // a produce call would only log a failed login, and try again
	}
}

func (d *driver) send(topic string, partition int32, pairs []string) int64 {
	var records []*kgo.Record
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, ":")
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Key: []byte(key),
			Value: []byte(value), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("v")}}})
	}
	Check(d.writer.ProduceSync(ctx, records...).FirstErr())
	return records[len(records)-1].Offset
}

func (d *driver) subscribe(topic, group, protocol, isolation, commits string) {
	own := func(owned bool) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, moved map[string][]int32) {
			for _, partition := range moved[topic] {
				d.owned.Store(partition, owned)
			}
		}
	}
	all := options(kgo.ConsumeTopics(topic), kgo.ConsumerGroup(group),
		kgo.HeartbeatInterval(300*time.Millisecond), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.OnPartitionsAssigned(own(true)), kgo.OnPartitionsRevoked(own(false)))
	if protocol == "consumer" {
		all = append(all, kgo.ServerSideBalancer())
	}
	if isolation == "read_committed" {
		all = append(all, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if commits == "auto" {
		d.reader = Must(kgo.NewClient(append(all, kgo.AutoCommitInterval(200*time.Millisecond))...))
		return
	}
	d.session = Must(kgo.NewGroupTransactSession(append(all, kgo.TransactionalID("writer"),
		kgo.ProducerBatchCompression(kgo.NoCompression()))...))
	d.reader, d.writer = d.session.Client(), d.session.Client()
}

func (d *driver) poll() (words []string) {
	brief, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	fetches := d.reader.PollFetches(brief)
	if err := fetches.Err(); !errors.Is(err, context.DeadlineExceeded) {
		Check(err)
	}
	for _, r := range fetches.Records() {
		words = append(words, fmt.Sprintf("%d:%d:%s:%s:%s=%s", r.Partition, r.Offset, r.Key, r.Value,
			r.Headers[0].Key, r.Headers[0].Value))
	}
	return words
}

// A session commits its polled offsets when it ends, so this polls up to the offset.
func (d *driver) sendOffset(topic string, offset int64) {
	d.reader.SetOffsets(map[string]map[int32]kgo.EpochOffset{topic: {0: {Epoch: -1, Offset: offset - 1}}})
	Check(d.session.PollRecords(ctx, 1).Err())
}

func (d *driver) run(step string, a []string) any {
	switch step {
	case "version":
		return Version("github.com/twmb/franz-go")
	case "producer":
		d.producer(a[0], a[1])
	case "send":
		return d.send(a[0], Number(a[1]), a[2:])
	case "begin":
		if d.session != nil {
			Check(d.session.Begin())
		} else {
			Check(d.writer.BeginTransaction())
		}
	case "commit", "abort":
		if d.session != nil {
			Must(d.session.End(ctx, step == "commit"))
		} else {
			Check(d.writer.EndTransaction(ctx, step == "commit"))
		}
	case "send_offset":
		d.sendOffset(a[0], int64(Number(a[1])))
	case "subscribe":
		d.subscribe(a[0], a[1], a[2], a[3], a[4])
	case "poll":
		return d.poll()
	case "assignment":
		var partitions []any
		for partition, owned := range d.owned.Range {
			if owned.(bool) {
				partitions = append(partitions, partition)
			}
		}
		return partitions
	case "leave":
		d.reader.Close()
	default:
		return d.administer(step, a)
	}
	return nil
}

func (d *driver) administer(step string, a []string) any {
	switch step {
	case "topics":
		return Must(d.admin.ListTopics(ctx)).Names()
	case "create_topic":
		Must(d.admin.CreateTopic(ctx, Number(a[1]), 1, map[string]*string{a[2]: &a[3]}, a[0]))
	case "partitions":
		return len(Must(d.admin.ListTopics(ctx, a[0]))[a[0]].Partitions)
	case "grow":
		Check(Must(d.admin.UpdatePartitions(ctx, int(Number(a[1])), a[0])).Error())
	case "setting":
		for _, setting := range Must(d.admin.DescribeTopicConfigs(ctx, a[0]))[0].Configs {
			if setting.Key == a[1] {
				return *setting.Value
			}
		}
	case "change":
		Check(Must(d.admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: a[1], Value: &a[2]}}, a[0]))[0].Err)
	case "delete_records":
		var before kadm.Offsets
		before.AddOffset(a[0], 0, int64(Number(a[1])), -1)
		Check(Must(d.admin.DeleteRecords(ctx, before)).Error())
	case "delete_topic":
		Must(d.admin.DeleteTopic(ctx, a[0]))
	case "groups":
		return Must(d.admin.ListGroups(ctx)).Groups()
	case "members":
		return len(Must(d.admin.DescribeGroups(ctx, a[0]))[a[0]].Members)
	case "group_offset":
		return Must(d.admin.FetchOffsets(ctx, a[0]))[a[1]][0].At
	case "delete_group":
		Must(d.admin.DeleteGroup(ctx, a[0]))
	default:
		panic("no step " + step)
	}
	return nil
}

func main() {
	d := driver{admin: Must(kadm.NewOptClient(options()...))}
	Serve(d.run)
}
