import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { onTestFinished } from 'vitest';
import { NodeRuntime } from '../../../../../src/common/runtime/node/node-runtime.ts';
import { runOdradek } from '../../../../../src/programs/tools/odradek/odradek-command.ts';
import { readBundle } from '../../../../../src/programs/nodes/bundle/bundle.ts';
import { parsedConfiguration } from '../../../../../src/programs/nodes/configuration-files.ts';
import {
  createAuthority,
  issueCertificate,
} from '../../../../../src/common/security/tls/certificate-authority.ts';

export const INIT = 'cluster init kafka-1 kafka-2 kafka-3';

/** A temporary folder in which commands run in this process. It is removed after the test. */
export function workstation() {
  const root = mkdtempSync(join(tmpdir(), 'odradek-workstation-'));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  let lines: string[] = [];
  const context = {
    runtime: new NodeRuntime(),
    workingDirectory: root,
    hostName: 'workstation',
    environment: {},
    terminal: false,
    print: (line: string) => void lines.push(line),
    complain: (line: string) => void lines.push(line),
  };
  return {
    root,
    context,
    read: (path: string): string => readFileSync(join(root, path), 'utf8'),
    write(path: string, content: string | Buffer): void {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), content);
    },
    /** Sets keys in the files of nodes. In a line, # stands for the number of the machine. */
    set(ids: readonly number[], ...lines: string[]): void {
      for (const id of ids) {
        const path = join(root, `secure/node-${id}.properties`);
        const kept = readFileSync(path, 'utf8')
          .trimEnd()
          .split('\n')
          .filter(old => !lines.some(line => line.split('=')[0] === old.split('=')[0]));
        writeFileSync(
          path,
          `${[...kept, ...lines.map(line => line.replaceAll('#', `${id / 100}`))].join('\n')}\n`,
        );
      }
    },
    /** The content of each file in the folder `secure`. */
    snapshot: () =>
      Object.fromEntries(
        readdirSync(join(root, 'secure')).map(name => [
          name,
          readFileSync(join(root, 'secure', name), 'latin1'),
        ]),
      ),
    /** Returns what the command prints. Rejects with its error. */
    async odradek(...words: string[]): Promise<string> {
      lines = [];
      await runOdradek(
        words.flatMap((each, index) => (index === 0 ? each.split(' ') : each)),
        '0',
        context,
        () => {},
      );
      return lines.join('\n');
    },
  };
}

export type Workstation = ReturnType<typeof workstation>;

/** The bundle of a machine, with the text of its files. */
export function machine({ context }: Workstation, host: string, directory = 'secure') {
  const bundle = readBundle(context, `${directory}/${host}.bundle`);
  const files = new Map(Array.from(bundle.files, ([name, bytes]) => [name, bytes.toString()]));
  return {
    bundle,
    files,
    get config() {
      return parsedConfiguration(context, host, files.get('server.properties')!);
    },
  };
}

/** An authority that is not the cluster's. */
export function company(commonName = 'Company', nowMs = Date.now()) {
  const options = { validDays: 100, nowMs, randomBytes };
  const authority = createAuthority({ ...options, commonName });
  return {
    ...authority,
    keyStore(host: string, name = host): string {
      const { privateKey, certificate } = issueCertificate(authority, [host], {
        ...options,
        commonName: name,
      });
      return privateKey + certificate;
    },
  };
}

/** The lines that put a listener EXTERNAL in front of those of a first machine. */
export const externalAt = (host: string): string[] => [
  'listeners=EXTERNAL://:9192,SASL_SSL://:9092,CONTROLLER://:9093',
  `advertised.listeners=EXTERNAL://${host}:9192,SASL_SSL://kafka-#:9092,CONTROLLER://kafka-#:9093`,
  'listener.security.protocol.map=EXTERNAL:SSL,SASL_SSL:SASL_SSL,CONTROLLER:SSL',
];
