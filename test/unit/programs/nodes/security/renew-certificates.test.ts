import { X509Certificate } from 'node:crypto';
import { rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, test } from 'vitest';
import { checkTls } from '../../../../../src/programs/nodes/check/check-tls.ts';
import { company, externalAt, INIT, machine, workstation } from '../install/workstation.ts';

test("a company's key, certificate and authority survive each kind of renewal, and are named", async () => {
  const here = workstation();
  await here.odradek(INIT);
  const other = company();
  const store = other.keyStore('kafka-1', 'node');
  here.write('secure/node-100.pem', store);
  here.write('secure/authority.pem', here.read('secure/authority.pem') + other.certificate);
  const old = here.read('secure/node-200.pem');
  const text = await here.odradek('security renew');
  expect(text).toMatch(/stay as they are:\n {2}secure\/node-100.pem: node 100, from CN=Company, valid until/);
  expect(text).not.toContain('old authority');
  expect(here.read('secure/node-200.pem')).not.toBe(old);
  await expect(here.odradek('security renew 100')).rejects.toThrow('nothing was renewed');
  await expect(here.odradek('security renew --drop-old-authority')).rejects.toThrow('no old authority');
  for (const flag of [' --new-authority', '', ' --drop-old-authority'])
    await here.odradek(`security renew${flag}`);
  expect(here.read('secure/node-100.pem')).toBe(store);
  for (const name of ['authority.pem', 'admin.conf']) {
    expect(here.read(`secure/${name}`)).toContain(other.certificate.split('\n')[1]);
    expect(here.read(`secure/${name}`).match(/BEGIN/g)).toHaveLength(2);
  }
});

test("a listener's copy is renewed too, and a certificate keeps its names until its file is deleted", async () => {
  const here = workstation();
  await here.odradek('cluster init kafka-1');
  const names = (file: string) =>
    new X509Certificate(machine(here, 'kafka-1').files.get(file)!).subjectAltName;
  const first = names('node-100.pem');
  here.write('secure/copy.pem', here.read('secure/node-100.pem'));
  here.set(
    [100],
    ...externalAt('old.example'),
    'listener.name.external.ssl.keystore.location=secure/copy.pem',
  );
  await here.odradek('security renew');
  here.set([100], ...externalAt('new.example'));
  rmSync(join(here.root, 'secure/node-100.pem'));
  await here.odradek('security renew');
  expect(names('copy.pem')).toBe(`${first}, DNS:old.example, DNS:new.example`);
  expect(names('node-100.pem')).toBe(`DNS:new.example, ${first}`);
});

test('an authority that has expired is replaced together with its certificates', async () => {
  const here = workstation();
  await here.odradek('cluster init kafka-1');
  const expired = company('Kafka cluster old', 1e12);
  here.write('secure/authority.key', expired.privateKey);
  here.write('secure/authority.pem', expired.certificate);
  here.write('secure/node-100.pem', expired.keyStore('kafka-1', 'node'));
  await expect(here.odradek('security renew')).rejects.toThrow('renew --new-authority');
  await here.odradek('security renew --new-authority');
  expect(new X509Certificate(machine(here, 'kafka-1').files.get('node-100.pem')!).issuer).toContain(
    'Kafka authority',
  );
});

test('an expired certificate that only clients see is a warning of the renewal, and of the check of its node', async () => {
  const here = workstation();
  await here.odradek('cluster init kafka-1');
  here.write('secure/company.pem', company('Old', 1e12).keyStore('one.example'));
  here.set(
    [100],
    ...externalAt('one.example'),
    'listener.name.external.ssl.keystore.location=secure/company.pem',
  );
  const old = here.read('secure/node-100.pem');
  const warning = /the listener EXTERNAL starts, but its clients refuse .*company.pem.*has expired/;
  expect(await here.odradek('security renew')).toMatch(warning);
  const { files, config } = machine(here, 'kafka-1');
  expect(files.get('node-100.pem')).not.toBe(old);
  const check = await checkTls(here.context.runtime, config, path => Buffer.from(files.get(basename(path))!));
  expect([check.problems, check.warnings]).toEqual([[], [expect.stringMatching(warning)]]);
});
