import {
  type ConfigInput,
  type ConfigReport,
  inspectKafkaConfig,
} from '../../../src/common/config/loader/config-loader.ts';
import { formatConfigMessage } from '../../../src/common/config/config-message.ts';
import type { ConfigMachine } from '../../../src/common/config/properties/config-references.ts';
import { parsePropertiesFile } from '../../../src/common/config/properties/properties-file.ts';

/** The least that starts: 5 lines. */
export const MINIMAL_LINES = `process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=localhost:9093
`;

/** A machine with these files, by absolute path, and these variables. */
export function machineWith(
  files: Readonly<Record<string, string>> = {},
  environment: Readonly<Record<string, string>> = {},
): ConfigMachine {
  return {
    environment,
    has: path => Object.keys(files).some(file => file === path || file.startsWith(`${path}/`)),
    readFile: path => {
      const text = files[path];
      if (text === undefined) throw Object.assign(new Error('no such file'), { code: 'ENOENT' });
      return Buffer.from(text);
    },
  };
}

export interface ReadConfig extends ConfigReport {
  readonly errorLines: string[];
  readonly warningLines: string[];
}

/** What `f.properties` with this content comes to in the directory `/srv`. */
export function readConfig(content: string | Uint8Array, machine = machineWith()): ReadConfig {
  const file = parsePropertiesFile('f.properties', Buffer.from(content as string));
  const input: ConfigInput = { file, overrides: [], workingDirectory: '/srv', hostName: 'host', machine };
  const report = inspectKafkaConfig(input);
  return {
    ...report,
    errorLines: report.problems.map(formatConfigMessage),
    warningLines: report.warnings.map(formatConfigMessage),
  };
}
