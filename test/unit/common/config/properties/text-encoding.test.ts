import { expect, test } from 'vitest';
import { parseJaasSections } from '../../../../../src/common/config/login/jaas-config.ts';
import { decodeText, strictText } from '../../../../../src/common/config/properties/text-encoding.ts';

const TEXT = 'one\r\nZürich\n';

test('text is UTF-8, or what its byte-order mark says', () => {
  const marked = Buffer.from(`\ufeff${TEXT}`, 'utf16le');
  for (const bytes of [Buffer.from(TEXT), Buffer.from(`\ufeff${TEXT}`), marked, Buffer.from(marked).swap16()])
    expect(strictText(bytes)).toBe(TEXT);
  expect(strictText(Buffer.from('\ufffd'))).toBe('\ufffd');
});

test('any other encoding is refused with the line and the remedy', () => {
  expect(() => strictText(Buffer.from(TEXT, 'latin1'))).toThrow(/^line 2: .*save the file as UTF-8/);
  expect(() => strictText(Buffer.from('one', 'utf16le'))).toThrow(/^line 1: /);
});

test('a JAAS file may have Latin-1 in a comment, and not in a value', () => {
  const parse = (password: string) => {
    const bytes = Buffer.from(`// Zürich\nKafkaServer { a.B required password="${password}"; };`, 'latin1');
    return parseJaasSections(decodeText(bytes), new Map());
  };
  expect(parse('a').ok).toBe(true);
  expect(parse('ä')).toEqual({ ok: false, problem: expect.stringMatching(/^in line 2: .* not in UTF-8/) });
});
