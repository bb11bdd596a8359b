import { resolve } from 'node:path';
import { NodeRuntime } from '../../../common/runtime/node/node-runtime.ts';
import { protocolDocument } from '../../../broker/server/handlers/print-protocol.ts';
import { configurationDocument } from './configuration-document.ts';

/* Writes the generated pages of the manual into a directory: `node dist/programs/tools/docs/print-docs.js docs/reference`. */

const { disk } = new NodeRuntime();
const directory = resolve(process.argv[2] ?? 'docs/reference');
disk.makeDirectorySync(directory);
disk.replaceFileSync(resolve(directory, 'CONFIGURATION.md'), Buffer.from(configurationDocument()));
disk.replaceFileSync(resolve(directory, 'PROTOCOL.md'), Buffer.from(protocolDocument()));
