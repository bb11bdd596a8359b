import type { Logger } from '../../../../common/base/logger.ts';
import { packageRoot } from '../../../../common/base/optional-module.ts';
import { type MissedCodec, onMissedCodec } from '../../../../common/compression/codecs.ts';

export type Installation = 'package' | 'image' | 'executable';

const EFFECTS: Readonly<Record<MissedCodec, string>> = {
  lz4: 'compression.lz4.level has no effect, because the native codecs are missing',
  zstd: 'zstd takes more CPU time, because the native codecs are missing',
};

function adviceFor(installation: Installation): string {
  if (installation === 'executable')
    return 'set XDG_CACHE_HOME to a directory on a file system that is not mounted noexec, and restart this node';
  if (installation === 'image')
    return 'build the image again, and look for an error of install-codecs.mjs in the output';
  return `run npm run codecs --prefix ${JSON.stringify(packageRoot())}, and restart this node`;
}

/** Warns once for each native codec, when the process first has a use for it and lacks it. */
export function warnOfMissedCodecs(logger: Logger, installation: Installation): void {
  onMissedCodec(name => logger.warn(EFFECTS[name], { advice: adviceFor(installation) }));
}
