import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import type { BrokerLaunch } from '../processes/broker-process.ts';
import { preparedFolder } from '../downloads/prepared-folder.ts';
import { projectRoot, toolsDirectory } from '../checkout/project.ts';
import {
  type CommandOptions,
  type CommandResult,
  type RunningCommand,
  runCommand,
  startCommand,
} from '../processes/run-command.ts';
import { sharedClasses } from './shared-classes.ts';

/**
 * The versions of Apache Kafka that serve as oracles: 4.4.0 is the reference, 4.3.0 shares clusters and directories with
 * ours too, and 3.9.1 has the API versions that 4.0 dropped.
 */
export type ApacheKafkaVersion = '4.4.0' | '4.3.0' | '3.9.1';

/** The flags of Kafka's own start script: a broker that is measured runs as its makers mean it to. */
export const SHIPPED_FLAGS: readonly string[] = [
  '-server',
  '-Xms1G',
  '-Xmx1G',
  '-XX:+UseG1GC',
  '-XX:MaxGCPauseMillis=20',
  '-XX:InitiatingHeapOccupancyPercent=35',
  '-XX:+ExplicitGCInvokesConcurrent',
  '-Djava.awt.headless=true',
];

/** For JVMs that live for a short time: the flags save what it takes to start, and change nothing else. */
const BRIEF_FLAGS = ['-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', '-Djava.awt.headless=true'];
const TOOL_FLAGS = ['-Xmx256M', ...BRIEF_FLAGS];
const SERVER_FLAGS = ['-Xmx1G', ...BRIEF_FLAGS];
/** Tools that run so often that an archive of their classes is worth the making. */
const FORMATTER = 'kafka.tools.StorageTool';
const FREQUENT_TOOLS = [FORMATTER, 'org.apache.kafka.tools.DumpLogSegments'];

/** Copies a Maven artifact's whole class path into a folder of `.tools/`, once. Returns the folder. */
export async function fetchWithMaven(
  pom: string,
  property: string,
  version: string,
  folder: string,
): Promise<string> {
  const goal = 'dependency:copy-dependencies';
  const args = ['-q', '-B', '-f', pom, `-D${property}=${version}`, `-DoutputDirectory=${folder}`, goal];
  const fetch = () => runCommand('mvn', args, { cwd: projectRoot, timeoutMs: 300_000 });
  // A broken download is common enough to try a second time.
  return preparedFolder(
    folder,
    async () => void (await fetch().catch(fetch)),
    `-${crc32(readFileSync(pom))}`,
  );
}

/** Fetches the broker and its tools. Returns the folder of their jars. */
export function fetchApacheKafka(version: ApacheKafkaVersion): Promise<string> {
  const pom = join(projectRoot, 'test/support/apache-kafka/pom.xml');
  return fetchWithMaven(pom, 'broker.version', version, join(toolsDirectory, 'apache-kafka', version));
}

type ToolOptions = CommandOptions & {
  readonly version?: ApacheKafkaVersion;
  readonly javaFlags?: readonly string[];
};

/** Runs one of Apache Kafka's command-line tools by its main class. */
export async function runKafkaTool(
  mainClass: string,
  args: readonly string[],
  options: ToolOptions = {},
): Promise<CommandResult> {
  return (await startKafkaTool(mainClass, args, options)).result;
}

/** As {@link runKafkaTool}, for a tool that goes on until it is ended. */
export async function startKafkaTool(
  mainClass: string,
  args: readonly string[],
  options: ToolOptions = {},
): Promise<RunningCommand> {
  const classPath = `${await fetchApacheKafka(options.version ?? '4.4.0')}/*`;
  const flags = options.javaFlags ?? TOOL_FLAGS;
  const shared = FREQUENT_TOOLS.includes(mainClass) ? sharedClasses(mainClass, classPath) : [];
  const command = [...flags, ...shared, ...quietLogging(), '-cp', classPath, mainClass, ...args];
  return startCommand('java', command, options);
}

/** How Apache Kafka is formatted and started, with a heap of 1 GB. `flags` are those of the broker's JVM. */
export async function apacheKafka(
  version: ApacheKafkaVersion = '4.4.0',
  flags: readonly string[] = SERVER_FLAGS,
): Promise<BrokerLaunch> {
  const libraries = await fetchApacheKafka(version);
  const classPath = `${libraries}/*`;
  return {
    name: `apache-kafka-${version}`,
    async format(configFile, clusterId, more) {
      const args = ['format', '--cluster-id', clusterId, '--config', configFile, ...more];
      await runKafkaTool(FORMATTER, args, { version, timeoutMs: 200_000 });
    },
    command(configFile) {
      const shared = flags === SERVER_FLAGS ? sharedClasses(FORMATTER, classPath, false) : [];
      const args = [...flags, ...shared, ...quietLogging(), '-cp', classPath, 'kafka.Kafka', configFile];
      return { file: 'java', args };
    },
  };
}

/** Warnings and errors to standard error; for the broker, the workers of Connect and the tools alike. */
export function quietLogging(): string[] {
  return [`-Dlog4j2.configurationFile=${join(projectRoot, 'test/support/apache-kafka/log4j2.properties')}`];
}
