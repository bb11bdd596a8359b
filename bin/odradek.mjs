#!/usr/bin/env node
import { ensureBuilt } from './build/ensure-built.mjs';

ensureBuilt();
import('../dist/programs/tools/odradek.js').catch(async error => {
  const { isBuilt, NOT_BUILT } = await import('./not-built.cjs');
  if (isBuilt()) throw error;
  process.stderr.write(`odradek: ${NOT_BUILT}\n`);
  process.exit(1);
});
