import type { Logger } from '../../../../common/base/logger.ts';
import { packageRoot } from '../../../../common/base/optional-module.ts';
import { type CompiledCodec, onMissedCodec } from '../../../../common/compression/codecs.ts';

export type Installation = 'package' | 'image' | 'executable';

const EFFECTS: Readonly<Record<CompiledCodec, string>> = {
  lz4: 'compression.lz4.level has no effect, because the compiled codec lz4 is missing',
  'zstd-napi': 'zstd takes twice the CPU time, because the compiled codec zstd-napi is missing',
};

function adviceFor(installation: Installation): string {
  if (installation === 'executable')
    return 'the executable cannot have it: install the package instead, and run npm run codecs there';
  if (installation === 'image')
    return 'add Python 3, make and a C++ compiler to the build stage of the Dockerfile, and build the image again';
  return `run npm run codecs --prefix ${JSON.stringify(packageRoot())}, and restart this node`;
}

/** Warns once for each compiled codec, when the process first has a use for it and lacks it. */
export function warnOfMissedCodecs(logger: Logger, installation: Installation): void {
  onMissedCodec(name => logger.warn(EFFECTS[name], { advice: adviceFor(installation) }));
}
