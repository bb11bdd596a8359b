/*
 * Prints each command of a built checkout with its options, as JSON, from its `--help`. The argument is the checkout.
 * If that is this checkout, surface.ts has built it through built-program.ts.
 */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

const root = process.argv[2];
/** Older releases have the module in other folders. */
const commandModule = ['programs/tools/odradek', 'tools/odradek', 'tools']
  .map(folder => join(root, 'dist', folder, 'odradek-command.js'))
  .find(existsSync);
const { exit } = process;

/** Runs the command in this process: a process for each of about a hundred commands would take half a minute. */
async function helpOfModule(path) {
  const { runOdradek } = await import(pathToFileURL(commandModule).href);
  const printed = [];
  console.log = text => printed.push(text);
  process.exit = () => {};
  const context = {
    runtime: {},
    workingDirectory: '/',
    hostName: 'localhost',
    environment: {},
    terminal: false,
  };
  await runOdradek([...path, '--help'], '0', context, () => {});
  return printed.join('\n');
}

/** The first release has no such module, and few commands. */
function helpOfProcess(path) {
  return execFileSync(process.execPath, [join(root, 'bin/odradek.mjs'), ...path, '--help'], {
    encoding: 'utf8',
  });
}

async function commandsFrom(path) {
  const help = commandModule !== undefined ? await helpOfModule(path) : helpOfProcess(path);
  const options = [...help.matchAll(/^ +(?:-\w, )?(--[a-z][a-z-]*)/gm)].map(([, option]) => option);
  const command = ['odradek', ...path].join(' ');
  const below = [...help.matchAll(new RegExp(`^ +${command} ([a-z-]+)`, 'gm'))].map(([, name]) => name);
  const found = [[command, options.sort()]];
  for (const name of below) found.push(...(await commandsFrom([...path, name])));
  return found;
}

const commands = await commandsFrom([]);
process.stdout.write(JSON.stringify(commands), () => exit(0));
