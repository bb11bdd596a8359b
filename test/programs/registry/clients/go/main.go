// Writes or reads records with franz-go and its client of a schema registry. Its input is a Job of clients.check.ts.
// With a folder as its argument, it prints the compiled order.proto of that folder in base64.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/bufbuild/protocompile"
	"github.com/hamba/avro/v2"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

const idHeader = "__value_schema_id"

type job struct {
	Action, URL, CA string
	Kafkajs         struct{ Brokers []string }
	Login           *struct{ Username, Password string }
	Records         []record
}

type record struct {
	Topic    string
	InHeader bool
	Value    json.RawMessage
	Kind     struct {
		Type                             sr.SchemaType
		Reference, Money, Order, Message string
	}
}

type order struct {
	Buyer string   `avro:"buyer" json:"buyer"`
	Items []string `avro:"items" json:"items"`
	Price struct {
		Currency string `avro:"currency" json:"currency"`
		Cents    int    `avro:"cents" json:"cents"`
	} `avro:"price" json:"price"`
}

var (
	ctx      = context.Background()
	frame    sr.ConfluentHeader
	registry *sr.Client
	options  []kgo.Opt
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func compile(resolver *protocompile.SourceResolver) protoreflect.FileDescriptor {
	compiler := protocompile.Compiler{Resolver: resolver}
	return must(compiler.Compile(ctx, "order.proto"))[0]
}

// The next two parse the texts that the registry has, and not those that were sent to it.
func protoOf(schema sr.Schema) protoreflect.FileDescriptor {
	texts := map[string]string{"order.proto": schema.Schema}
	for _, each := range schema.References {
		texts[each.Name] = must(registry.SchemaTextByVersion(ctx, each.Subject, each.Version))
	}
	return compile(&protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(texts)})
}

func avroOf(schema sr.Schema) avro.Schema {
	cache := &avro.SchemaCache{}
	for _, each := range schema.References {
		must(avro.ParseWithCache(must(registry.SchemaTextByVersion(ctx, each.Subject, each.Version)), "", cache))
	}
	return must(avro.ParseWithCache(schema.Schema, "", cache))
}

func write(r record) any {
	kind := r.Kind
	money := must(registry.CreateSchema(ctx, kind.Reference, sr.Schema{Schema: kind.Money, Type: kind.Type}))
	references := []sr.SchemaReference{{Name: kind.Reference, Subject: money.Subject, Version: money.Version}}
	schema := sr.Schema{Schema: kind.Order, Type: kind.Type, References: references}
	stored := must(registry.CreateSchema(ctx, r.Topic+"-value", schema))
	var index []int
	data := []byte(r.Value)
	switch kind.Type {
	case sr.TypeAvro:
		var value order
		check(json.Unmarshal(r.Value, &value))
		data = must(avro.Marshal(avroOf(stored.Schema), value))
	case sr.TypeProtobuf:
		descriptor := protoOf(stored.Schema).Messages().ByName(protoreflect.Name(kind.Message))
		message := dynamicpb.NewMessage(descriptor)
		check(protojson.Unmarshal(r.Value, message))
		// Otherwise the fields come in any order, and kafkajs misreads some orders without an error.
		data, index = must(proto.MarshalOptions{Deterministic: true}.Marshal(message)), []int{descriptor.Index()}
	}
	out := &kgo.Record{Topic: r.Topic, Value: data}
	if r.InHeader {
		out.Headers = []kgo.RecordHeader{{Key: idHeader, Value: must(frame.AppendEncodeGUID(nil, stored.GUID, index))}}
	} else {
		out.Value = append(must(frame.AppendEncode(nil, stored.ID, index)), data...)
	}
	client := must(kgo.NewClient(options...))
	defer client.Close()
	check(client.ProduceSync(ctx, out).FirstErr())
	return "written"
}

func read(r record) any {
	client := must(kgo.NewClient(append(options, kgo.ConsumeTopics(r.Topic))...))
	defer client.Close()
	limited, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	fetches := client.PollRecords(limited, 1)
	check(fetches.Err())
	found := fetches.Records()[0]
	framed := found.Value
	for _, header := range found.Headers {
		if header.Key == idHeader {
			framed = append(append([]byte{}, header.Value...), framed...)
		}
	}
	id, guid, data, err := frame.DecodeIDOrGUID(framed)
	check(err)
	var schema sr.Schema
	if guid == "" {
		schema = must(registry.SchemaByID(ctx, id))
	} else {
		schema = must(registry.SchemaByGUID(ctx, guid)).Schema
	}
	switch schema.Type {
	case sr.TypeAvro:
		var value order
		check(avro.Unmarshal(avroOf(schema), data, &value))
		return value
	case sr.TypeProtobuf:
		index, rest, err := frame.DecodeIndex(data, 1)
		check(err)
		message := dynamicpb.NewMessage(protoOf(schema).Messages().Get(index[0]))
		check(proto.Unmarshal(rest, message))
		return json.RawMessage(must(protojson.Marshal(message)))
	}
	return json.RawMessage(data)
}

func attempt(action func(record) any, r record) (result any) {
	defer func() {
		if problem := recover(); problem != nil {
			result = map[string]string{"error": fmt.Sprint(problem)}
		}
	}()
	return action(r)
}

func main() {
	if len(os.Args) > 1 {
		file := compile(&protocompile.SourceResolver{ImportPaths: os.Args[1:]})
		files := []*descriptorpb.FileDescriptorProto{
			protodesc.ToFileDescriptorProto(file.Imports().Get(0)),
			protodesc.ToFileDescriptorProto(file),
		}
		// The code that protoc generates has no default JSON names either.
		for _, each := range files {
			for _, message := range each.MessageType {
				for _, field := range message.Field {
					field.JsonName = nil
				}
			}
		}
		fmt.Print(base64.StdEncoding.EncodeToString(must(proto.Marshal(&descriptorpb.FileDescriptorSet{File: files}))))
		return
	}
	var j job
	check(json.NewDecoder(os.Stdin).Decode(&j))
	options = []kgo.Opt{kgo.SeedBrokers(j.Kafkajs.Brokers...)}
	registryOptions := []sr.ClientOpt{sr.URLs(j.URL), sr.HTTPClient(&http.Client{Timeout: time.Minute})}
	if j.Login != nil {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM([]byte(j.CA))
		login := scram.Auth{User: j.Login.Username, Pass: j.Login.Password}
		options = append(options, kgo.DialTLSConfig(&tls.Config{RootCAs: roots}), kgo.SASL(login.AsSha512Mechanism()))
		registryOptions = append(registryOptions, sr.BasicAuth(login.User, login.Pass))
	}
	registry = must(sr.NewClient(registryOptions...))
	action := map[string]func(record) any{"write": write, "read": read}[j.Action]
	for _, each := range j.Records {
		check(json.NewEncoder(os.Stdout).Encode(attempt(action, each)))
	}
}
