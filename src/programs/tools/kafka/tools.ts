import { withPlainText } from '../frame/plain-text.ts';
import { streamsOf } from '../frame/process-streams.ts';
import { type ToolContext, ToolError, type ToolStreams } from '../frame/tool-context.ts';
import { type CommandTool, type PlainTool, runCommandTool, runPlainTool } from './common/command-tool.ts';
import { type KafkaTool, runKafkaTool } from './common/kafka-tool.ts';
import { KAFKA_TOOL_NAMES, type KafkaToolName } from '../frame/kafka-tool-names.ts';

type Tool = KafkaTool | CommandTool | PlainTool;

const TOOLS: Readonly<Record<KafkaToolName, () => Promise<Tool>>> = {
  'kafka-topics': async () => (await import('./topics/topics.ts')).topicsTool,
  'kafka-console-producer': async () => (await import('./console/console-producer.ts')).consoleProducerTool,
  'kafka-console-consumer': async () => (await import('./console/console-consumer.ts')).consoleConsumerTool,
  'kafka-consumer-groups': async () => (await import('./groups/consumer-groups.ts')).consumerGroupsTool,
  'kafka-share-groups': async () => (await import('./groups/share-groups.ts')).shareGroupsTool,
  'kafka-console-share-consumer': async () =>
    (await import('./console/console-share-consumer.ts')).consoleShareConsumerTool,
  'kafka-acls': async () => (await import('./security/acls.ts')).aclsTool,
  'kafka-broker-api-versions': async () =>
    (await import('./cluster/broker-api-versions.ts')).brokerApiVersionsTool,
  'kafka-client-metrics': async () => (await import('./configs/client-metrics.ts')).clientMetricsTool,
  'kafka-cluster': async () => (await import('./cluster/cluster.ts')).clusterTool,
  'kafka-configs': async () => (await import('./configs/configs.ts')).configsTool,
  'kafka-consumer-perf-test': async () => (await import('./perf/consumer-perf-test.ts')).consumerPerfTestTool,
  'kafka-delegation-tokens': async () =>
    (await import('./security/delegation-tokens.ts')).delegationTokensTool,
  'kafka-delete-records': async () => (await import('./topics/delete-records.ts')).deleteRecordsTool,
  'kafka-dump-log': async () => (await import('./dump/dump-log.ts')).dumpLogTool,
  'kafka-e2e-latency': async () => (await import('./perf/end-to-end-latency.ts')).endToEndLatencyTool,
  'kafka-features': async () => (await import('./cluster/features.ts')).featuresTool,
  'kafka-get-offsets': async () => (await import('./topics/get-offsets.ts')).getOffsetsTool,
  'kafka-groups': async () => (await import('./groups/groups.ts')).groupsTool,
  'kafka-leader-election': async () => (await import('./replicas/leader-election.ts')).leaderElectionTool,
  'kafka-log-dirs': async () => (await import('./replicas/log-dirs.ts')).logDirsTool,
  'kafka-metadata-quorum': async () => (await import('./cluster/metadata-quorum.ts')).metadataQuorumTool,
  'kafka-metadata-shell': async () => (await import('./metadata-shell/metadata-shell.ts')).metadataShellTool,
  'kafka-producer-perf-test': async () => (await import('./perf/producer-perf-test.ts')).producerPerfTestTool,
  'kafka-reassign-partitions': async () =>
    (await import('./replicas/reassign-partitions.ts')).reassignPartitionsTool,
  'kafka-transactions': async () => (await import('./topics/transactions.ts')).transactionsTool,
  'kafka-verifiable-consumer': async () =>
    (await import('./verifiable/verifiable-consumer.ts')).verifiableConsumerTool,
  'kafka-verifiable-producer': async () =>
    (await import('./verifiable/verifiable-producer.ts')).verifiableProducerTool,
  'kafka-streams-groups': async () => (await import('./groups/streams-groups.ts')).streamsGroupsTool,
  'kafka-replica-verification': async () =>
    (await import('./replicas/replica-verification.ts')).replicaVerificationTool,
  'kafka-share-consumer-perf-test': async () =>
    (await import('./perf/share-consumer-perf-test.ts')).shareConsumerPerfTestTool,
  'kafka-streams-application-reset': async () =>
    (await import('./groups/streams-application-reset.ts')).streamsApplicationResetTool,
};

/** Runs the tool that the first argument names. Resolves to the exit code. */
export async function runNamedTool(outer: ToolContext, [name, ...args]: readonly string[]): Promise<number> {
  const known = KAFKA_TOOL_NAMES.find(each => each === name);
  if (known === undefined) {
    throw new ToolError(`there is no ${name}; there are ${KAFKA_TOOL_NAMES.join(', ')}`);
  }
  const tool = await TOOLS[known]();
  const given = asScript(outer);
  // Kafka's tools have no headings in bold.
  const plain = withPlainText({ ...given, environment: { ...given.environment, NO_COLOR: '1' } });
  const context = 'printsRecords' in tool && tool.printsRecords === true ? given : plain;
  if ('commands' in tool) return runCommandTool(context, tool, args);
  if ('name' in tool) return runPlainTool(context, tool, args);
  return runKafkaTool(context, tool, args);
}

/** The context of a script. A tool that handles Ctrl-C itself must also end its wait for the first broker then. */
function asScript(context: ToolContext): ToolContext {
  const kafkaScript = { isInterrupted: false };
  const own = streamsOf(context);
  const streams: ToolStreams = Object.create(own);
  streams.onInterrupt = action =>
    own.onInterrupt(() => {
      kafkaScript.isInterrupted = true;
      action();
    });
  return { ...context, streams, kafkaScript };
}
