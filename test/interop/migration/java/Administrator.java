import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.ScramCredentialInfo;
import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.clients.admin.UserScramCredentialUpsertion;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.ClientQuotaAlteration;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Changes and reads the cluster through Apache Kafka's admin client. */
final class Administrator {
  private static final List<String> TOPICS = List.of("events", "ledger", "counts");
  private static final short REPLICAS = 3;

  private final Admin admin;
  private final KafkaConsumer<String, String> auditor;

  Administrator(Admin admin, Properties client) {
    this.admin = admin;
    Properties own = Main.with(client, "isolation.level", "read_committed", "auto.offset.reset", "none",
        "fetch.max.wait.ms", "200", "max.poll.records", "10000");
    auditor = new KafkaConsumer<>(own, new StringDeserializer(), new StringDeserializer());
  }

  /** Creates the topics of the load, and the rights of its user. */
  void prepare(List<String> kinds) throws Exception {
    List<AclBinding> acls = new ArrayList<>();
    for (ResourceType type : List.of(ResourceType.TOPIC, ResourceType.GROUP, ResourceType.TRANSACTIONAL_ID)) {
      acls.add(allow("app", type, "*", PatternType.LITERAL));
    }
    admin.createAcls(acls).all().get();
    if (kinds.contains("share")) set(ConfigResource.Type.GROUP, "share", "share.auto.offset.reset", "earliest");
    admin.createTopics(TOPICS.stream().map(name -> new NewTopic(name, Load.PARTITIONS, REPLICAS)).toList()).all().get();
  }

  /** Each request passes a broker and the active controller, which may be of different kinds. */
  void change(int step) throws Exception {
    String name = "step-" + step;
    admin.describeMetadataQuorum().quorumInfo().get();
    NewTopic topic = new NewTopic(name, 1, REPLICAS).configs(Map.of("cleanup.policy", "compact"));
    admin.createTopics(List.of(topic)).all().get();
    set(ConfigResource.Type.TOPIC, "events", "retention.ms", Long.toString(86_400_000L + step));
    set(ConfigResource.Type.BROKER, "", "message.max.bytes", Integer.toString(2_000_000 + step));
    admin.createAcls(List.of(allow(name, ResourceType.TOPIC, name, PatternType.PREFIXED))).all().get();
    ScramCredentialInfo scram = new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096 + step);
    admin.alterUserScramCredentials(List.of(new UserScramCredentialUpsertion(name, scram, "secret"))).all().get();
    ClientQuotaEntity user = new ClientQuotaEntity(Map.of(ClientQuotaEntity.USER, name));
    ClientQuotaAlteration.Op quota = new ClientQuotaAlteration.Op("producer_byte_rate", 1000.0 + step);
    admin.alterClientQuotas(List.of(new ClientQuotaAlteration(user, List.of(quota)))).all().get();
    // The group has no members, so its offset must stay as it is.
    OffsetAndMetadata offset = new OffsetAndMetadata(step, "set in " + name);
    admin.alterConsumerGroupOffsets(name, Map.of(new TopicPartition("events", 0), offset)).all().get();
  }

  /** Prints the offsets of the groups that run, and all committed records that the topics have now. */
  void audit(List<String> kinds) throws Exception {
    for (String group : kinds.stream().filter(List.of("classic", "consumer")::contains).toList()) {
      admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get()
          .forEach((at, offset) -> Main.print("offset", group, at.partition(), offset.offset()));
    }
    Map<TopicPartition, OffsetSpec> latest = new HashMap<>();
    for (String topic : TOPICS) {
      for (int partition = 0; partition < Load.PARTITIONS; partition++) {
        latest.put(new TopicPartition(topic, partition), OffsetSpec.latest());
      }
    }
    var ends = admin.listOffsets(latest).all().get();
    auditor.assign(ends.keySet());
    for (TopicPartition partition : ends.keySet()) auditor.seek(partition, 0);
    while (ends.entrySet().stream().anyMatch(end -> auditor.position(end.getKey()) < end.getValue().offset())) {
      for (var record : auditor.poll(Duration.ofMillis(100))) {
        Main.print("stored", record.topic(), record.partition(), record.offset(), record.key(), record.value());
      }
    }
  }

  private void set(ConfigResource.Type type, String name, String key, String value) throws Exception {
    AlterConfigOp change = new AlterConfigOp(new ConfigEntry(key, value), AlterConfigOp.OpType.SET);
    admin.incrementalAlterConfigs(Map.of(new ConfigResource(type, name), List.of(change))).all().get();
  }

  private static AclBinding allow(String user, ResourceType type, String name, PatternType pattern) {
    AccessControlEntry entry = new AccessControlEntry("User:" + user, "*", AclOperation.ALL, AclPermissionType.ALLOW);
    return new AclBinding(new ResourcePattern(type, name, pattern), entry);
  }
}
