// Logs in to a broker by Kerberos and sends one record.
// Arguments: franz-go or sarama, bootstrap, topic, krb5.conf, keytab, user, realm.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/IBM/sarama"
	"github.com/jcmturner/gokrb5/v8/client"
	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/kerberos"
)

type login struct{ bootstrap, topic, configFile, keytab, user, realm string }

func main() {
	send := map[string]func(login) error{"franz-go": withFranzGo, "sarama": withSarama}[os.Args[1]]
	if err := send(login{os.Args[2], os.Args[3], os.Args[4], os.Args[5], os.Args[6], os.Args[7]}); err != nil {
		fmt.Println("error", err)
		return
	}
	fmt.Println("ok")
}

func withFranzGo(given login) error {
	settings, err := config.Load(given.configFile)
	if err != nil {
		return err
	}
	keys, err := keytab.Load(given.keytab)
	if err != nil {
		return err
	}
	user := client.NewWithKeytab(given.user, given.realm, keys, settings, client.DisablePAFXFAST(true))
	mechanism := kerberos.Auth{Client: user, Service: "kafka"}.AsMechanismWithClose()
	producer, err := kgo.NewClient(kgo.SeedBrokers(given.bootstrap), kgo.SASL(mechanism))
	if err != nil {
		return err
	}
	defer producer.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	if err := producer.Ping(ctx); err != nil {
		return err
	}
	return producer.ProduceSync(ctx, &kgo.Record{Topic: given.topic, Value: []byte("franz-go")}).FirstErr()
}

func withSarama(given login) error {
	settings := sarama.NewConfig()
	settings.Version = sarama.V2_8_0_0
	settings.Producer.Return.Successes = true
	settings.Net.SASL.Enable = true
	settings.Net.SASL.Mechanism = sarama.SASLTypeGSSAPI
	settings.Net.SASL.GSSAPI = sarama.GSSAPIConfig{
		AuthType:           sarama.KRB5_KEYTAB_AUTH,
		KeyTabPath:         given.keytab,
		KerberosConfigPath: given.configFile,
		ServiceName:        "kafka",
		Username:           given.user,
		Realm:              given.realm,
		DisablePAFXFAST:    true,
	}
	producer, err := sarama.NewSyncProducer([]string{given.bootstrap}, settings)
	if err != nil {
		return err
	}
	defer producer.Close()
	_, _, err = producer.SendMessage(&sarama.ProducerMessage{Topic: given.topic, Value: sarama.StringEncoder("sarama")})
	return err
}
