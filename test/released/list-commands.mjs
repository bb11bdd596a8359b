/*
 * Prints each command of the built program with its options, as JSON, from what `--help` says. All in one process: there
 * are many commands.
 */
import { runOdradek } from '../../dist/tools/odradek-command.js';

const printed = [];
console.log = text => printed.push(text);
const { exit } = process;
process.exit = () => {};

const context = { runtime: {}, workingDirectory: '/', hostName: 'localhost', environment: {}, terminal: false };

async function commandsFrom(path) {
  printed.length = 0;
  await runOdradek([...path, '--help'], '0', context, () => {});
  const help = printed.join('\n');
  const options = [...help.matchAll(/^ +(?:-\w, )?(--[a-z][a-z-]*)/gm)].map(([, option]) => option);
  const command = ['odradek', ...path].join(' ');
  const below = [...help.matchAll(new RegExp(`^ +${command} ([a-z-]+)`, 'gm'))].map(([, name]) => name);
  const found = [[command, options.sort()]];
  for (const name of below) found.push(...(await commandsFrom([...path, name])));
  return found;
}

const commands = await commandsFrom([]);
process.stdout.write(JSON.stringify(commands), () => exit(0));
