import { describe, expect, test } from 'vitest';
import yargs from 'yargs';
import { type Command, command, quickArguments } from '../../../../../src/programs/tools/frame/command.ts';

const example: Command = command({
  usage: 'move <topic> [partition] [brokers..]',
  summary: 'move it',
  positionals: {
    topic: { type: 'string', demandOption: true },
    partition: { type: 'number' },
    brokers: { type: 'string', array: true },
  },
  options: {
    server: { alias: 's', type: 'string', default: 'here' },
    'rate-limit': { type: 'number' },
    config: { alias: 'c', type: 'string', array: true, nargs: 1, default: [] },
    order: { type: 'string', choices: ['up', 'down'] },
    json: { type: 'boolean', default: false },
  },
  run: async () => 0,
});

/** What yargs makes of the same words, without its own additions; `undefined` if it refuses them. */
async function yargsArguments(words: readonly string[]): Promise<Record<string, unknown> | undefined> {
  let parsed: Record<string, unknown> | undefined;
  const program = yargs([])
    .exitProcess(false)
    .command(
      example.usage,
      example.summary,
      args => {
        for (const [name, option] of Object.entries(example.positionals)) args.positional(name, option);
        return args.options(example.options);
      },
      args => {
        parsed = args;
      },
    )
    .strict()
    .fail(() => {});
  await program.parseAsync(['move', ...words]);
  return parsed;
}

describe('quickArguments', () => {
  test.each([
    'orders',
    'orders 3 a b',
    'orders -s there --json',
    'orders --server=there --rate-limit 5 -c a=1 --config b=2=3',
    '--order up orders 0',
  ])('parses as yargs does: %s', async line => {
    const words = line.split(' ');
    const quick = quickArguments(example, words)!;
    const slow = (await yargsArguments(words))!;
    for (const [name, value] of Object.entries(quick)) {
      expect([name, value ?? []]).toEqual([name, slow[name] ?? []]);
    }
  });

  test.each([
    '',
    'orders x',
    'orders --help',
    'orders -h',
    'orders --jsn',
    'orders --rate-limit fast',
    'orders --rate-limit',
    'orders --order sideways',
    'orders --server=',
    'orders -s=there',
    'orders --json false',
  ])('leaves what is wrong or unusual to yargs: %s', line => {
    expect(quickArguments(example, line.split(' ').filter(Boolean))).toBeUndefined();
  });
});

test('positionals get their defaults, and lists of numbers are numbers', () => {
  const renew = command({
    usage: 'renew [directory] [nodes..]',
    summary: 'renew them',
    positionals: {
      directory: { type: 'string', default: 'secure' },
      nodes: { type: 'number', array: true, default: [7] },
    },
    options: {},
    run: async () => 0,
  });
  expect(quickArguments(renew, [])).toEqual({ directory: 'secure', nodes: [7] });
  expect(quickArguments(renew, ['here', '1', '2'])).toEqual({ directory: 'here', nodes: [1, 2] });
  expect(quickArguments(renew, ['here', '1', 'x'])).toBeUndefined();
  expect(quickArguments({ ...renew, parser: {} }, [])).toBeUndefined();
});
