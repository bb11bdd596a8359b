import { expect, test } from 'vitest';
import {
  optionsHelp,
  ParsedOptions,
} from '../../../../../../src/programs/tools/kafka/common/option-parser.ts';

const TABLE = {
  topic: { argument: 'topic', describe: 'A topic.' },
  partitions: { argument: 'number', describe: 'How many.' },
  timeout: { argument: 'ms', isOptional: true, describe: 'How long.' },
  list: { describe: 'List.' },
};

const parse = (line: string) => new ParsedOptions(TABLE, line.split(' ').filter(Boolean));

test('an argument that may be left out may be a negative number', () => {
  const options = parse('--timeout -1 --list');
  expect([options.integer('timeout'), options.has('list')]).toEqual([-1, true]);
  expect(parse('--timeout -list').order).toEqual(['timeout', 'list']);
});

test('options come with two dashes or one, with a blank or an equals sign', () => {
  for (const line of ['--topic a --partitions 3', '-topic a -partitions=3', '--partitions=3 --topic=a']) {
    const options = parse(line);
    expect([options.value('topic'), options.integer('partitions')]).toEqual(['a', 3]);
  }
});

test('an option takes the next word whatever it looks like, unless it can do without', () => {
  expect(parse('--topic --list').value('topic')).toBe('--list');
  const options = parse('--timeout --list');
  expect([options.has('timeout'), options.value('timeout'), options.has('list')]).toEqual([
    true,
    undefined,
    true,
  ]);
  expect(parse('--timeout 5 x -- --list').words).toEqual(['x', '--list']);
});

test('wrong words are refused in the words of Kafka', () => {
  expect(() => parse('--nonsense')).toThrow('nonsense is not a recognized option');
  expect(() => parse('--constructor')).toThrow('constructor is not a recognized option');
  expect(() => parse('-xyz')).toThrow('x is not a recognized option');
  expect(() => parse('--topic')).toThrow('Option topic requires an argument');
  expect(() => parse('--topic a --topic b').value('topic')).toThrow(
    'Found multiple arguments for option topic, but you asked for only one',
  );
  expect(() => parse('--partitions 1.5').integer('partitions')).toThrow(
    "Cannot parse argument '1.5' of option partitions",
  );
  expect(() => parse('--list').require('list', 'topic')).toThrow('Missing required argument "[topic]"');
  expect(() => parse('--list --topic a').refuse('topic', ['partitions', 'list'])).toThrow(
    'Option "[topic]" can\'t be used with option "[list]"',
  );
});

test('the help has every option once, in lines that fit', () => {
  const lines = optionsHelp({ ...TABLE, long: { describe: 'word '.repeat(40).trim() } });
  expect(lines.filter(line => /^--[a-z]/.test(line)).map(line => line.split(' ')[0])).toEqual([
    '--list',
    '--long',
    '--partitions',
    '--timeout',
    '--topic',
  ]);
  expect(Math.max(...lines.map(line => line.length))).toBeLessThanOrEqual(100);
});
