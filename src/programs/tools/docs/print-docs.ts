import { resolve } from 'node:path';
import { NodeRuntime } from '../../../common/runtime/node/node-runtime.ts';
import { protocolDocument } from '../../../broker/server/handlers/print-protocol.ts';
import { configurationDocument } from './configuration-document.ts';

/* Writes the generated pages of the manual into a directory: `node dist/programs/tools/docs/print-docs.js docs/reference`. */

const { disk } = new NodeRuntime();
const directory = resolve(process.argv[2] ?? 'docs/reference');
const pages = { 'CONFIGURATION.md': configurationDocument(), 'PROTOCOL.md': protocolDocument() };
disk.makeDirectorySync(directory, 'public');
for (const [name, text] of Object.entries(pages)) {
  const path = resolve(directory, name);
  disk.removeFileSync(path);
  const file = disk.openSync(path, 'create-public');
  file.writeSync([Buffer.from(text)], 0);
  file.closeSync();
}
