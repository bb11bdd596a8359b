import { describe, expect, test } from 'vitest';
import { parseScramArgument } from '../../../../../src/programs/nodes/format/scram-argument.ts';

const bytes = (size: number): Buffer => Buffer.alloc(size, 1);

describe('--add-scram', () => {
  test('makes the same record of a password and of that password salted', () => {
    const salt = 'W22ZaJ0SNY7soEsUEjb6gQ==';
    const record = parseScramArgument(`SCRAM-SHA-256=[name=user,password="pencil",salt=${salt}]`, bytes);
    // RFC 7677, section 3.
    expect(record.data).toMatchObject({ name: 'user', mechanism: 1, iterations: 4096 });
    const salted = 'xKSVEDI6tPlSysH6mUQZOeeOp01r6B3fcJbodRPcYV0=';
    expect(
      parseScramArgument(`SCRAM-SHA-256=[name=user,saltedpassword=${salted},salt=${salt}]`, bytes),
    ).toEqual(record);
  });

  test('takes a random salt and 4096 iterations where none are given', () => {
    const { data } = parseScramArgument('SCRAM-SHA-512=[name=a,password=b]', bytes);
    expect(data).toMatchObject({ mechanism: 2, iterations: 4096 });
    expect((data as { salt: Buffer }).salt.toString()).toMatch(/^[0-9a-z]{20,26}$/);
  });

  test.each([
    ['SCRAM-SHA-256', /must be of the form/],
    ['SCRAM-SHA-1=[name=a,password=hunter2]', /none of SCRAM-SHA-256 and SCRAM-SHA-512/],
    ['SCRAM-SHA-256=[password=hunter2]', /'name' is missing/],
    ['SCRAM-SHA-256=[name=a]', /one of 'password' and 'saltedpassword'/],
    ['SCRAM-SHA-256=[name=a,saltedpassword=AAAA]', /needs its 'salt'/],
    ['SCRAM-SHA-256=[name=a,password=hunter2,iterations=4095]', /between 4096 and 16384/],
    ['SCRAM-SHA-256=[name=a,password=hunter2,iterations=many]', /between 4096 and 16384/],
    ['SCRAM-SHA-256=[name=a,password=hunter2,salt=ü]', /'salt' is not in base64/],
    ['SCRAM-SHA-256=[name=a,password=hunt,er2]', /between the brackets there may be name, password/],
  ])('that is wrong says so without the password: %s', (argument, text) => {
    expect(() => parseScramArgument(argument, bytes)).toThrow(text);
    expect(() => parseScramArgument(argument, bytes)).not.toThrow(/hunt/);
  });
});
