import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../processes/free-ports.ts';
import { projectRoot } from '../checkout/project.ts';

const FOLDER = 'config/cluster';

/**
 * Copies config/cluster into `root`, with free ports in place of those of the demo. Returns the address of the first
 * broker.
 */
export async function copyDemoCluster(root: string): Promise<string> {
  const ports = await freePorts(6);
  const addresses = new Map(
    [9092, 9192, 9292, 9093, 9193, 9293].map((port, index) => [
      `localhost:${port}`,
      `localhost:${ports[index]}`,
    ]),
  );
  mkdirSync(join(root, FOLDER), { recursive: true });
  for (const name of readdirSync(join(projectRoot, FOLDER))) {
    const text = readFileSync(join(projectRoot, FOLDER, name), 'utf8');
    writeFileSync(
      join(root, FOLDER, name),
      text.replace(/localhost:\d+/g, address => addresses.get(address)!),
    );
  }
  return addresses.get('localhost:9092')!;
}
