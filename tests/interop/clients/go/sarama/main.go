// SPDX-License-Identifier: Apache-2.0

// The driver of sarama, configured for the newest Kafka version that it supports.
package main

import (
	"context"
	"fmt"
	"log"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	. "clients/steps"

	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"
)

type driver struct {
	writer       sarama.SyncProducer
	reader       sarama.ConsumerGroup
	admin        sarama.ClusterAdmin
	topic, group string
	owned        atomic.Value
	records      chan string
	ended        chan error
}

// sarama leaves SCRAM to another library.
type scramClient struct{ *scram.ClientConversation }

func (s *scramClient) Begin(user, password, authorizationID string) error {
	hash := map[string]scram.HashGeneratorFcn{"SCRAM-SHA-256": scram.SHA256, "SCRAM-SHA-512": scram.SHA512}
	s.ClientConversation = Must(hash[Mechanism].NewClient(user, password, authorizationID)).NewConversation()
	return nil
}

func settings() *sarama.Config {
	c := sarama.NewConfig()
	c.Version = sarama.MaxVersion
	c.Net.TLS.Config = TLS()
	c.Net.TLS.Enable = c.Net.TLS.Config != nil
	c.Net.SASL.Enable = Mechanism != ""
	c.Net.SASL.Mechanism = sarama.SASLMechanism(Mechanism)
	c.Net.SASL.User, c.Net.SASL.Password = User, Password
	c.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &scramClient{} }
	return c
}

func (d *driver) producer(codec, kind string) {
	c := settings()
	Check(c.Producer.Compression.UnmarshalText([]byte(codec)))
	c.Producer.Return.Successes = true
	c.Producer.RequiredAcks = sarama.WaitForAll
	c.Producer.Partitioner = sarama.NewManualPartitioner
	c.Producer.Idempotent = kind != "plain"
	c.Net.MaxOpenRequests = 1
	if kind == "transactional" {
		c.Producer.Transaction.ID = "writer"
	}
	d.writer = Must(sarama.NewSyncProducer(os.Args[1:], c))
}

func (d *driver) send(topic string, partition int32, pairs []string) int64 {
	var messages []*sarama.ProducerMessage
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, ":")
		messages = append(messages, &sarama.ProducerMessage{Topic: topic, Partition: partition,
			Key: sarama.StringEncoder(key), Value: sarama.StringEncoder(value),
			Headers: []sarama.RecordHeader{{Key: []byte("h"), Value: []byte("v")}}})
	}
	err := d.writer.SendMessages(messages)
	if each, ok := err.(sarama.ProducerErrors); ok {
		err = each[0]
	}
	Check(err)
	return messages[len(messages)-1].Offset
}

func (d *driver) subscribe(isolation, commits string) {
	c := settings()
	c.Consumer.Offsets.Initial = sarama.OffsetOldest
	c.Consumer.Offsets.AutoCommit.Enable = commits == "auto"
	c.Consumer.Offsets.AutoCommit.Interval = 200 * time.Millisecond
	c.Consumer.Group.Heartbeat.Interval = 300 * time.Millisecond
	if isolation == "read_committed" {
		c.Consumer.IsolationLevel = sarama.ReadCommitted
	}
	d.reader = Must(sarama.NewConsumerGroup(os.Args[1:], d.group, c))
	go func() {
		var err error
		for err == nil {
			err = d.reader.Consume(context.Background(), []string{d.topic}, d)
		}
		d.ended <- err
	}()
}

func (d *driver) Setup(session sarama.ConsumerGroupSession) error {
	d.owned.Store(session.Claims()[d.topic])
	return nil
}

func (d *driver) Cleanup(sarama.ConsumerGroupSession) error {
	d.owned.Store([]int32{})
	return nil
}

func (d *driver) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		d.records <- fmt.Sprintf("%d:%d:%s:%s:%s=%s", m.Partition, m.Offset, m.Key, m.Value,
			m.Headers[0].Key, m.Headers[0].Value)
		session.MarkMessage(m, "")
	}
	return nil
}

func (d *driver) poll() (words []string) {
	for over := time.After(100 * time.Millisecond); ; {
		select {
		case record := <-d.records:
			words = append(words, record)
		case err := <-d.ended:
			panic(err)
		case <-over:
			return words
		}
	}
}

func (d *driver) run(step string, a []string) any {
	switch step {
	case "version":
		return Version("github.com/IBM/sarama")
	case "producer":
		d.producer(a[0], a[1])
	case "send":
		return d.send(a[0], Number(a[1]), a[2:])
	case "begin":
		Check(d.writer.BeginTxn())
	case "commit":
		Check(d.writer.CommitTxn())
	case "abort":
		Check(d.writer.AbortTxn())
	case "send_offset":
		Check(d.writer.AddOffsetsToTxn(
			map[string][]*sarama.PartitionOffsetMetadata{a[0]: {{Offset: int64(Number(a[1]))}}}, d.group))
	case "subscribe":
		d.topic, d.group = a[0], a[1]
		d.subscribe(a[3], a[4])
	case "poll":
		return d.poll()
	case "assignment":
		return d.owned.Load()
	case "leave":
		Check(d.reader.Close())
	default:
		return d.administer(step, a)
	}
	return nil
}

func (d *driver) administer(step string, a []string) any {
	if d.admin == nil {
		d.admin = Must(sarama.NewClusterAdmin(os.Args[1:], settings()))
	}
	switch step {
	case "topics":
		return slices.Collect(maps.Keys(Must(d.admin.ListTopics())))
	case "create_topic":
		Check(d.admin.CreateTopic(a[0], &sarama.TopicDetail{NumPartitions: Number(a[1]),
			ReplicationFactor: 1, ConfigEntries: map[string]*string{a[2]: &a[3]}}, false))
	case "partitions":
		return len(Must(d.admin.DescribeTopics(a))[0].Partitions)
	case "grow":
		Check(d.admin.CreatePartitions(a[0], Number(a[1]), nil, false))
	case "setting":
		return Must(d.admin.DescribeConfig(
			sarama.ConfigResource{Type: sarama.TopicResource, Name: a[0], ConfigNames: a[1:]}))[0].Value
	case "change":
		Check(d.admin.IncrementalAlterConfig(sarama.TopicResource, a[0],
			map[string]sarama.IncrementalAlterConfigsEntry{a[1]: {Value: &a[2]}}, false))
	case "delete_records":
		Check(d.admin.DeleteRecords(a[0], map[int32]int64{0: int64(Number(a[1]))}))
	case "delete_topic":
		Check(d.admin.DeleteTopic(a[0]))
	case "groups":
		return slices.Collect(maps.Keys(Must(d.admin.ListConsumerGroups())))
	case "members":
		return len(Must(d.admin.DescribeConsumerGroups(a))[0].Members)
	case "group_offset":
		return Must(d.admin.ListConsumerGroupOffsets(a[0], nil)).GetBlock(a[1], 0).Offset
	case "delete_group":
		Check(d.admin.DeleteConsumerGroup(a[0]))
	default:
		panic("no step " + step)
	}
	return nil
}

func main() {
	sarama.Logger = log.Default()
	d := driver{records: make(chan string), ended: make(chan error)}
	Serve(d.run)
}
