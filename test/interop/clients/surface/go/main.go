// Walks through franz-go's admin client, kadm: calls every public method and prints a JSON line for each.
// Arguments: bootstrap address, number of brokers.
//
// It is built against the newest version (go.mod) and an older one (older.mod). Methods are found by name and their
// arguments are made to fit, so that one source serves both.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	topic = "kadm"
	group = "kadm"
)

// An argument whose type only some versions have: it is made for the parameter's type.
type makeArgument func(reflect.Type) reflect.Value

type walker struct {
	ctx    context.Context
	admin  reflect.Value
	walked map[string]bool
}

// Calls a method, if this version has it, and prints how it ended. Returns its first result, or nil.
func (w *walker) call(method string, arguments ...any) any {
	return w.callCase("", method, arguments...)
}

func (w *walker) callCase(name, method string, arguments ...any) any {
	function := w.admin.MethodByName(method)
	if !function.IsValid() {
		return nil
	}
	w.walked[method] = true
	signature := function.Type()
	var in []reflect.Value
	if signature.NumIn() > 0 && signature.In(0).Name() == "Context" {
		in = append(in, reflect.ValueOf(w.ctx))
	}
	for _, argument := range arguments {
		parameter := signature.In(min(len(in), signature.NumIn()-1))
		if signature.IsVariadic() && len(in) >= signature.NumIn()-1 {
			parameter = parameter.Elem()
		}
		in = append(in, fitting(argument, parameter))
	}
	startedAt := time.Now()
	results := function.Call(in)
	outcome, text := "ok", ""
	for _, result := range results {
		if err := firstError(result, 0); err != nil {
			outcome, text = nameOf(err), err.Error()
			break
		}
	}
	if outcome == "ok" && len(results) > 0 && results[0].Kind() == reflect.Map && results[0].Len() == 0 {
		outcome = "empty"
	}
	print(method, name, outcome, text, startedAt)
	if len(results) == 0 {
		return nil
	}
	return results[0].Interface()
}

func print(method, name, outcome, text string, startedAt time.Time) {
	line, _ := json.Marshal(struct {
		Method  string `json:"method"`
		Case    string `json:"case"`
		Outcome string `json:"outcome"`
		Text    string `json:"text"`
		Ms      int64  `json:"ms"`
	}{"Client." + method, name, outcome, text, time.Since(startedAt).Milliseconds()})
	fmt.Println(string(line))
}

func fitting(argument any, parameter reflect.Type) reflect.Value {
	if maker, ok := argument.(makeArgument); ok {
		return maker(parameter)
	}
	if argument == nil {
		return reflect.Zero(parameter)
	}
	value := reflect.ValueOf(argument)
	if value.Type().AssignableTo(parameter) {
		return value
	}
	return value.Convert(parameter)
}

// The name of Kafka's error, or the text of another.
func nameOf(err error) string {
	var shards *kadm.ShardErrors
	if errors.As(err, &shards) {
		return nameOf(shards.Errs[0].Err)
	}
	var fromBroker *kerr.Error
	if errors.As(err, &fromBroker) {
		return fromBroker.Message
	}
	text, _, _ := strings.Cut(err.Error(), ";")
	return text
}

// The first error in a result, which may hold one for each topic, partition or group.
func firstError(value reflect.Value, depth int) error {
	if !value.IsValid() || depth > 8 {
		return nil
	}
	if value.CanInterface() {
		if err, ok := value.Interface().(error); ok && !isNil(value) {
			return err
		}
	}
	switch value.Kind() {
	case reflect.Pointer, reflect.Interface:
		return firstError(value.Elem(), depth+1)
	case reflect.Map:
		for _, key := range value.MapKeys() {
			if err := firstError(value.MapIndex(key), depth+1); err != nil {
				return err
			}
		}
	case reflect.Slice:
		for i := 0; i < value.Len(); i++ {
			if err := firstError(value.Index(i), depth+1); err != nil {
				return err
			}
		}
	case reflect.Struct:
		for i := 0; i < value.NumField(); i++ {
			if value.Type().Field(i).IsExported() {
				if err := firstError(value.Field(i), depth+1); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func isNil(value reflect.Value) bool {
	kind := value.Kind()
	return (kind == reflect.Pointer || kind == reflect.Interface) && value.IsNil()
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 120*time.Second)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(os.Args[1]), kgo.AllowAutoTopicCreation())
	if err != nil {
		panic(err)
	}
	admin := kadm.NewClient(client)
	w := &walker{ctx, reflect.ValueOf(admin), map[string]bool{}}
	w.topics()
	w.records(client)
	w.groups(os.Args[1])
	w.cluster()
	w.security()
	w.newerGroups()
	w.call("DeleteTopic", topic)
	w.call("DeleteTopics", topic+"-2", topic+"-new")
	w.callCase("unknown topic", "DeleteTopics", "none-such")
	w.call("Close")
	for i := 0; i < w.admin.NumMethod(); i++ {
		if method := w.admin.Type().Method(i).Name; !w.walked[method] {
			print(method, "", "not walked", "", time.Now())
		}
	}
}

func (w *walker) topics() {
	w.call("SetTimeoutMillis", 20_000)
	w.call("ValidateCreateTopics", 1, 1, nil, topic)
	w.call("CreateTopic", 1, 1, nil, topic)
	w.call("CreateTopics", -1, -1, nil, topic+"-2")
	w.callCase("again", "CreateTopics", 1, 1, nil, topic)
	w.call("ValidateCreatePartitions", 1, topic)
	w.call("CreatePartitions", 1, topic)
	w.call("ValidateUpdatePartitions", 3, topic)
	w.call("UpdatePartitions", 3, topic)
	w.callCase("fewer", "UpdatePartitions", 1, topic)
	w.call("ListTopics")
	w.callCase("unknown topic", "ListTopics", "none-such")
	w.call("ListTopicsWithInternal")
	w.call("Metadata")
	w.call("BrokerMetadata")
	w.call("ListBrokers")
	set := []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "retention.ms", Value: kadm.StringPtr("604800001")}}
	w.call("ValidateAlterTopicConfigs", set, topic)
	w.call("AlterTopicConfigs", set, topic)
	w.call("ValidateAlterTopicConfigsState", set, topic)
	w.call("AlterTopicConfigsState", set, topic)
	w.call("DescribeTopicConfigs", topic)
	limit := []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "log.cleaner.backoff.ms", Value: kadm.StringPtr("15000")}}
	w.call("ValidateAlterBrokerConfigs", limit, 1)
	w.call("AlterBrokerConfigs", limit, 1)
	w.call("ValidateAlterBrokerConfigsState", limit, 1)
	w.call("AlterBrokerConfigsState", limit, 1)
	w.call("DescribeBrokerConfigs", 1)
	w.call("ListConfigResources", 2)
}

func (w *walker) records(client *kgo.Client) {
	var records []*kgo.Record
	for range 30 {
		records = append(records, &kgo.Record{Topic: topic, Value: []byte("v")})
	}
	records = append(records, &kgo.Record{Topic: topic + "-new", Value: []byte("v")})
	if err := client.ProduceSync(w.ctx, records...).FirstErr(); err != nil {
		panic(err)
	}
	w.call("ListStartOffsets", topic)
	w.call("ListEndOffsets", topic)
	w.call("ListCommittedOffsets", topic)
	w.call("ListOffsetsAfterMilli", time.Now().UnixMilli()-60_000, topic)
	w.call("ListMaxTimestampOffsets", topic)
	w.call("ListLocalLogStartOffsets", topic)
	w.call("ListLatestRemoteOffsets", topic)
	epochs := kadm.OffsetForLeaderEpochRequest{topic: {0: 0}}
	w.call("OffetForLeaderEpoch", epochs)
	w.call("OffsetForLeaderEpoch", epochs)
	w.call("DescribeProducers", partitionsOf(topic, 0, 1, 2))
	w.call("DeleteRecords", offset(0))
	w.callCase("beyond the end", "DeleteRecords", offset(99_999))
}

func partitionsOf(topic string, partitions ...int32) kadm.TopicsSet {
	var set kadm.TopicsSet
	set.Add(topic, partitions...)
	return set
}

func offset(at int64) kadm.Offsets {
	offsets := kadm.Offsets{}
	offsets.AddOffset(topic, 0, at, -1)
	return offsets
}

func (w *walker) groups(bootstrap string) {
	w.coordinators(bootstrap)
	member, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic),
		kgo.InstanceID("member"), kgo.DisableAutoCommit())
	if err != nil {
		panic(err)
	}
	member.PollFetches(w.ctx)
	if err := member.CommitUncommittedOffsets(w.ctx); err != nil {
		panic(err)
	}
	w.call("ListGroups")
	w.call("ListGroupsByType", []string{"classic"})
	w.call("DescribeGroups", group)
	w.call("DescribeConsumerGroups", group)
	w.call("Lag", group)
	w.callCase("with a member", "CommitOffsets", group, offset(1))
	w.callCase("with a member", "DeleteGroup", group)
	member.Close()
	w.call("LeaveGroup", kadm.LeaveGroup(group).InstanceIDs("member"))
	w.call("CommitOffsets", group, offset(1))
	w.call("CommitAllOffsets", group, offset(2))
	w.call("FetchOffsets", group)
	w.call("FetchOffsetsForTopics", group, topic)
	w.call("FetchManyOffsets", group)
	w.call("CommitOffsetsByID", group, w.offsetByID())
	w.call("CommitAllOffsetsByID", group, w.offsetByID())
	w.call("FetchOffsetsByID", group)
	w.call("DeleteOffsets", group, partitionsOf(topic, 0))
	w.call("DeleteGroups", group)
	w.callCase("again", "DeleteGroup", group)
}

// Ends a transaction, and waits until the first request to a group coordinator has made its topic.
func (w *walker) coordinators(bootstrap string) {
	producer, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.TransactionalID("kadm"))
	if err != nil {
		panic(err)
	}
	defer producer.Close()
	if err := producer.BeginTransaction(); err != nil {
		panic(err)
	}
	if err := producer.ProduceSync(w.ctx, &kgo.Record{Topic: topic, Value: []byte("v")}).FirstErr(); err != nil {
		panic(err)
	}
	if err := producer.EndTransaction(w.ctx, kgo.TryCommit); err != nil {
		panic(err)
	}
	admin := w.admin.Interface().(*kadm.Client)
	for admin.FindGroupCoordinators(w.ctx, group).Error() != nil && w.ctx.Err() == nil {
		time.Sleep(50 * time.Millisecond)
	}
	w.call("FindGroupCoordinators", group)
}

// An offset in a map by the topic's id.
func (w *walker) offsetByID() makeArgument {
	return func(parameter reflect.Type) reflect.Value {
		details := w.admin.Interface().(*kadm.Client)
		topics, err := details.ListTopics(w.ctx, topic)
		if err != nil {
			panic(err)
		}
		partitions := reflect.MakeMap(parameter.Elem())
		partitions.SetMapIndex(reflect.ValueOf(int32(0)), reflect.ValueOf(kadm.Offset{At: 1, LeaderEpoch: -1}))
		offsets := reflect.MakeMap(parameter)
		offsets.SetMapIndex(reflect.ValueOf(topics[topic].ID), partitions)
		return offsets
	}
}

func (w *walker) cluster() {
	w.call("ApiVersions")
	w.call("ElectLeaders", kadm.ElectPreferredReplica, partitionsOf(topic, 0))
	var assignments kadm.AlterPartitionAssignmentsReq
	assignments.Assign(topic, 0, []int32{1})
	w.call("AlterPartitionAssignments", assignments)
	w.call("ListPartitionReassignments", partitionsOf(topic, 0))
	w.call("DescribeAllLogDirs", partitionsOf(topic, 0))
	directories, _ := w.call("DescribeBrokerLogDirs", 1, partitionsOf(topic, 0)).(kadm.DescribedLogDirs)
	for directory := range directories {
		var moves kadm.AlterReplicaLogDirsReq
		moves.Add(directory, partitionsOf(topic, 0))
		w.call("AlterBrokerReplicaLogDirs", 1, moves)
		w.call("AlterAllReplicaLogDirs", moves)
	}
	user := "kadm"
	quota := []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &user}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e9}},
	}}
	w.call("ValidateAlterClientQuotas", quota)
	w.call("AlterClientQuotas", quota)
	w.call("DescribeClientQuotas", false, []kadm.DescribeClientQuotaComponent{{Type: "user", MatchType: 2}})
	w.call("UpdateFeatures", true, makeArgument(func(parameter reflect.Type) reflect.Value {
		update := reflect.New(parameter)
		_ = json.Unmarshal([]byte(`{"Feature": "metadata.version", "MaxVersionLevel": 7, "UpgradeType": 1}`), update.Interface())
		return update.Elem()
	}))
	w.call("FindTxnCoordinators", "kadm")
	w.call("ListTransactions", nil, nil)
	w.call("ListTransactionsByTxPattern", nil, nil, "none.*")
	w.callCase("unknown id", "DescribeTransactions", "none-such")
	w.call("WriteTxnMarkers", kadm.TxnMarkers{ProducerID: 999_999, Topics: partitionsOf(topic, 0)})
}

func (w *walker) security() {
	acls := kadm.NewACLs().Allow("User:a").AllowHosts("*").Topics(topic).Operations(kadm.OpRead).
		ResourcePatternType(kadm.ACLPatternLiteral)
	w.call("CreateACLs", acls)
	w.call("DescribeACLs", acls)
	w.call("DeleteACLs", acls)
	w.call("CreateDelegationToken", kadm.CreateDelegationToken{MaxLifetime: time.Hour})
	w.call("RenewDelegationToken", []byte("hmac"), time.Hour)
	w.call("ExpireDelegationToken", []byte("hmac"), time.Hour)
	w.call("DescribeDelegationTokens")
	upsert := []kadm.UpsertSCRAM{{User: "a", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}}
	w.call("AlterUserSCRAMs", nil, upsert)
	w.call("DescribeUserSCRAMs")
	w.callCase("unknown user", "DescribeUserSCRAMs", "nobody")
}

func (w *walker) newerGroups() {
	w.call("FindShareCoordinators", "share")
	w.callCase("unknown group", "DescribeShareGroups", "share")
	w.callCase("unknown group", "DescribeShareGroupOffsets", "share")
	w.callCase("unknown group", "AlterShareGroupOffsets", "share", offset(1))
	w.callCase("unknown group", "DeleteShareGroupOffsets", "share", topic)
}
