import { readFileSync } from 'node:fs';
import type { ClusterNode } from '../../support/processes/cluster-process.ts';
import { projectRoot } from '../../support/checkout/project.ts';
import { runCommand } from '../../support/processes/run-command.ts';

export interface RunbookSetting {
  readonly node: ClusterNode;
  readonly clusterId: string;
  /** The address that the reader has in a context. */
  readonly bootstrap: string;
  /** Replaces words of the manual: addresses, paths, and the flags that its text tells the reader to add. */
  readonly words: Readonly<Record<string, string>>;
}

/**
 * Runs a snippet of docs/operators/OPERATIONS.md, whose first line is its title, line by line on one node. `systemctl`
 * starts and stops the node's process. Returns the output.
 */
export async function runRunbook(
  snippet: string,
  { node, clusterId, bootstrap, words }: RunbookSetting,
): Promise<string> {
  const { process: server } = node;
  const metricsPort = /^metrics\.listener=(\d+)$/m.exec(readFileSync(server.configFile, 'utf8'))![1];
  const replacements = {
    '/etc/odradek/server.properties': server.configFile,
    'sudo -u odradek ': '',
    'sudo odradek ': 'odradek ',
    'sudo mv ': 'mv ',
    'localhost:9404': `127.0.0.1:${metricsPort}`,
    'kafka-1:9092': bootstrap,
    ...words,
  };
  let text = snippet;
  for (const [word, replacement] of Object.entries(replacements)) text = text.replaceAll(word, replacement);
  // No command may reach the machine's own services and folders.
  if (/:9092\b|:9404\b| \/etc\/| \/var\/(lib\/odradek|tmp\/recovery)/.test(text))
    throw new Error(`not replaced: ${text}`);
  const odradek = `odradek() { '${process.execPath}' '${projectRoot}/bin/odradek.mjs' "$@"; }`;
  let output = '';
  let started: Promise<unknown> = Promise.resolve();
  for (const line of text.trim().split('\n').slice(1)) {
    if (line === 'sudo systemctl stop odradek') await server.stop();
    // As with systemd, the next line does not wait for the node.
    else if (line === 'sudo systemctl start odradek') started = server.start();
    else if (/systemctl|sudo/.test(line)) throw new Error(`the test cannot run: ${line}`);
    else {
      const command = runCommand('sh', ['-c', `${odradek}\n${line}`], {
        env: { ...process.env, CLUSTER_ID: clusterId, ODRADEK_BOOTSTRAP_SERVER: bootstrap },
      });
      const [{ stdout }] = await Promise.all([command, started]);
      output += stdout;
    }
  }
  return output;
}
