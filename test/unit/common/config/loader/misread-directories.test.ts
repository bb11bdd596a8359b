import { expect, test } from 'vitest';
import { MINIMAL_LINES, machineWith, readConfig } from '../../../../support/config/config-of-text.ts';

const TEXT = `${MINIMAL_LINES}log.dirs=/data/Bücher,/data/b\n`;

test('a directory that Apache Kafka has under another name, as it reads UTF-8 as Latin-1, is used', () => {
  const { config, warningLines } = readConfig(TEXT, machineWith({ '/data/BÃ¼cher/meta.properties': '' }));
  expect(config?.logDirs).toEqual(['/data/BÃ¼cher', '/data/b']);
  expect(config?.metadataLogDir).toBe('/data/BÃ¼cher');
  expect(warningLines).toEqual([
    "f.properties:6: log.dirs: the data is in '/data/BÃ¼cher', which is how Apache Kafka reads '/data/Bücher'; that " +
      'directory is used. To be rid of this warning, stop the node and rename the directory',
  ]);
});

test('a directory with the right name counts more, unless only the other one has data', () => {
  const both = { '/data/Bücher/meta.properties': '', '/data/BÃ¼cher/meta.properties': '' };
  expect(readConfig(TEXT, machineWith(both)).config?.logDirs[0]).toBe('/data/Bücher');
  const empty = { '/data/Bücher/lost+found': '', '/data/BÃ¼cher/meta.properties': '' };
  expect(readConfig(TEXT, machineWith(empty)).config?.logDirs[0]).toBe('/data/BÃ¼cher');
  expect(readConfig(TEXT).config?.logDirs[0]).toBe('/data/Bücher');
});
