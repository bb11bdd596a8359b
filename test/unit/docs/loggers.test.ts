import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { projectRoot } from '../../support/checkout/project.ts';

/** The names that the sources give to `Logger.child`. A running node has only the loggers of the features that it uses. */
function namesInSources(): Set<string> {
  const sources = join(projectRoot, 'src');
  const names = readdirSync(sources, { recursive: true, encoding: 'utf8' })
    .filter(path => path.endsWith('.ts'))
    .flatMap(path => [...readFileSync(join(sources, path), 'utf8').matchAll(/\.child\(\s*'([^']+)'/g)])
    .map(([, name]) => name!);
  return new Set(['root', ...names]);
}

/** The names in the first column of the table. `log.cleaner` is the child `cleaner` of the logger `log`. */
function namesInManual(): Set<string> {
  const page = readFileSync(join(projectRoot, 'docs/operators/SETTINGS.md'), 'utf8');
  const rows = /^\| logger \| subject \|\n((?:\|.*\n)+)/m.exec(page)![1]!.trim().split('\n');
  const names = rows.flatMap(row => [...row.split('|')[1]!.matchAll(/`([^`]+)`/g)]);
  return new Set(names.flatMap(([, name]) => name!.split('.')));
}

test('the table of loggers names exactly the loggers that the sources create', () => {
  expect([...namesInManual()].sort()).toEqual([...namesInSources()].sort());
});
