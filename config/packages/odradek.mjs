/*
 * bin/odradek.mjs of the .deb and the .rpm. The command starts nodes and the console by these paths, so a broker that is
 * restarted after an upgrade runs the new version, with the new Node.
 */
import { tuneProcess } from '../dist/common/runtime/node/platform/tuning.js';

// It needs the real path of Node.
tuneProcess();
process.execPath = '/usr/bin/odradek';
process.argv[1] = process.execPath;
await import('../dist/programs/tools/odradek.js');
