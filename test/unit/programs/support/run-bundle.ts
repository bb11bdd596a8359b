import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import type { Gap } from '../../../../src/programs/support/support-bundle.ts';
import { temporaryFolder } from '../../../support/processes/broker-target.ts';
import { runTool } from '../../../support/commands/tool-runner.ts';

export interface Unpacked {
  readonly files: Readonly<Record<string, string>>;
  /** The reason for each missing part. */
  readonly missing: Readonly<Record<string, string>>;
  /** The files and the command's output, as one text. */
  readonly all: string;
}

/** Runs `odradek support-bundle` in a new folder with the files `inputs`, and unpacks its archive with `tar`. */
export async function runBundle(
  args: readonly string[],
  inputs: Readonly<Record<string, string | Buffer>> = {},
  environment: Readonly<Record<string, string>> = {},
): Promise<Unpacked> {
  const { path: cwd, remove } = temporaryFolder('bundle');
  onTestFinished(remove);
  for (const [name, text] of Object.entries(inputs)) writeFileSync(join(cwd, name), text);
  const { exitCode, stdout, stderr } = await runTool(['support-bundle', '--json', ...args], {
    workingDirectory: cwd,
    environment,
  });
  expect({ exitCode, stderr }).toEqual({ exitCode: 0, stderr: '' });
  const {
    path,
    files: names,
    missing,
  } = JSON.parse(stdout) as { path: string; files: string[]; missing: Gap[] };
  expect(statSync(path).mode & 0o777).toBe(0o600);
  execFileSync('tar', ['-xzf', path], { cwd });
  const folder = path.replace(/\.tar\.gz$/, '');
  const files = Object.fromEntries(
    readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .filter(name => statSync(join(folder, name)).isFile())
      .map(name => [name, readFileSync(join(folder, name), 'utf8')]),
  );
  expect(Object.keys(files).sort()).toEqual([...names, 'contents.json'].sort());
  expect(JSON.parse(files['contents.json']!)).toMatchObject({ files: names, missing });
  for (const name of names) if (name.endsWith('.json')) JSON.parse(files[name]!);
  return {
    files,
    missing: Object.fromEntries(missing.map(({ part, reason }) => [part, reason])),
    all: [stdout, ...Object.values(files)].join('\n'),
  };
}

export function propertiesText(properties: Readonly<Record<string, string>>): string {
  return Object.entries(properties)
    .map(([key, value]) => `${key}=${value.replaceAll('\n', '\\n\\\n  ')}\n`)
    .join('');
}

export function logLine(msg: string, fields: object = {}): string {
  return `${JSON.stringify({ level: 'error', time: '2026-01-31T08:00:00.000Z', ...fields, msg })}\n`;
}
