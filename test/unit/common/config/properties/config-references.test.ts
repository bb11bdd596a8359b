import { describe, expect, test } from 'vitest';
import { MINIMAL_LINES, machineWith, readConfig } from '../../../../support/config/config-of-text.ts';

const machine = machineWith(
  { '/etc/secrets/broker.properties': 'parts=7\nrack=a:b\n', '/srv/mounted/rack': 'r1\n' },
  { DATA_DIR: '/data', PARTS: '5' },
);

function read(lines: string): { errors: string[]; warnings: string[]; text(key: string): unknown } {
  const { errorLines, warningLines, entries } = readConfig(MINIMAL_LINES + lines, machine);
  return { errors: errorLines, warnings: warningLines, text: key => entries.get(key)?.text };
}

describe('references in the values of a configuration', () => {
  test('lead to variables, keys of properties files and whole files, without config.providers', () => {
    const config = read(
      'log.dirs=${env:DATA_DIR}/a,${env:DATA_DIR}/b\nnum.partitions=${file:/etc/secrets/broker.properties:parts}\n' +
        'broker.rack=${directory:mounted:rack}\n',
    );
    expect(config.errors).toEqual([]);
    expect(config.warnings).toEqual([]);
    expect(config.text('log.dirs')).toBe('/data/a,/data/b');
    expect(config.text('num.partitions')).toBe('7');
    expect(config.text('broker.rack')).toBe('r1');
    expect(read('broker.rack=${file:mounted/rack}\n').text('broker.rack')).toBe('r1');
  });

  test('lead where config.providers says, with the names that are given there', () => {
    const providers =
      'config.providers=vars, secrets\n' +
      'config.providers.vars.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n' +
      'config.providers.vars.param.allowlist.pattern=P.*\n' +
      'config.providers.secrets.class=org.apache.kafka.common.config.provider.FileConfigProvider\n' +
      'config.providers.secrets.param.allowed.paths=/etc/secrets\n';
    const config = read(
      `${providers}num.partitions=\${vars:PARTS}\nbroker.rack=\${secrets:/etc/secrets/broker.properties:rack}\n`,
    );
    expect(config.errors).toEqual([]);
    expect(config.warnings).toEqual([]);
    expect([config.text('num.partitions'), config.text('broker.rack')]).toEqual(['5', 'a:b']);
    const left = read(`${providers}log.dirs=\${vars:DATA_DIR}\nbroker.rack=\${secrets:mounted/rack}\n`);
    expect(left.errors).toEqual([
      'f.properties:11: log.dirs: ${vars:DATA_DIR}: config.providers.vars.param.allowlist.pattern leaves DATA_DIR out',
      'f.properties:12: broker.rack: ${secrets:mounted/rack}: config.providers.secrets.param.allowed.paths leaves ' +
        '/srv/mounted/rack out',
    ]);
  });

  test.each([
    ['${env:NONE}', 'the environment has no variable NONE'],
    ['${file:/none:key}', 'there is no file /none'],
    ['${file:/etc/secrets/broker.properties:key}', '/etc/secrets/broker.properties has no key key'],
  ])('that lead nowhere keep the node from starting: %s', (reference, problem) => {
    const { errors } = read(`log.dirs=${reference}\n`);
    expect(errors).toEqual([`f.properties:6: log.dirs: ${reference}: ${problem}`]);
  });

  test('to a class that only Java could load keep the node from starting', () => {
    const { errors } = read(
      'config.providers=vault\nconfig.providers.vault.class=org.example.Vault\nbroker.rack=${vault:a:b}\n',
    );
    expect(errors.join()).toContain(
      'config.providers.vault.class is org.example.Vault; it can be EnvVarConfig',
    );
  });

  test('of another form are text, with a warning', () => {
    expect(read('broker.rack=${RACK}\n')).toMatchObject({
      errors: [],
      warnings: [
        'f.properties:6: broker.rack: ${RACK} is taken as it is; the variable of the environment is ${env:RACK}',
      ],
    });
    expect(read('broker.rack=${vault:a:b}\n').warnings.join()).toContain('config.providers names no vault');
  });
});
