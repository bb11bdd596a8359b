import {
  defaultFeatureLevels,
  FeatureName,
  requiredMetadataVersion,
  SUPPORTED_FEATURES,
} from '../../../broker/metadata/features.ts';
import {
  METADATA_VERSION_LATEST,
  METADATA_VERSIONS,
  type MetadataVersion,
  metadataVersionNamed,
  metadataVersionOf,
} from '../../../broker/metadata/metadata-version.ts';
import { ToolError } from '../../../common/base/tool-error.ts';

/* The feature levels of releases, which the tools print without asking a cluster. */

const { METADATA_VERSION, KRAFT_VERSION } = FeatureName;

/** The levels of all features that come with a release, `metadata.version` first, the others as Apache Kafka has them. */
export function levelsOf(version: MetadataVersion): Map<string, number> {
  const defaults = defaultFeatureLevels(version.level);
  const names = [...SUPPORTED_FEATURES.keys()].filter(name => name !== METADATA_VERSION);
  return new Map([
    [METADATA_VERSION, version.level],
    ...names.map((name): [string, number] => [name, levelOf(name, version, defaults)]),
  ]);
}

function levelOf(name: string, { level }: MetadataVersion, defaults: ReadonlyMap<string, number>): number {
  // kraft.version is not a metadata record. New storage gets level 1 since the release that introduced it.
  if (name === KRAFT_VERSION) return level >= KRAFT_VERSION_SINCE ? 1 : 0;
  return defaults.get(name) ?? 0;
}

const KRAFT_VERSION_SINCE = 21;

/** Finds `4.1-IV0` or `4.1`. Throws {@link ToolError} for others. */
export function releaseNamed(name: string): MetadataVersion {
  const version = metadataVersionNamed(name);
  if (version !== undefined) return version;
  const names = METADATA_VERSIONS.map(each => each.name).join(', ');
  throw new ToolError(`Unknown metadata.version '${name}'. Supported metadata.version are: ${names}`);
}

/** The lines of `version-mapping`. */
export function versionMapping(release: string | undefined): string[] {
  const name = release ?? metadataVersionOf(METADATA_VERSION_LATEST)!.name;
  const version = releaseNamed(name);
  return Array.from(levelsOf(version), ([feature, level]) =>
    feature === METADATA_VERSION ? `${feature}=${level} (${name})` : `${feature}=${level}`,
  );
}

/** Parses `feature=level`. Throws {@link ToolError}. */
export function parseLevel(text: string): [string, number] {
  const equals = text.indexOf('=');
  if (equals < 0) throw new ToolError(`Can't parse feature=level string ${text}: equals sign not found.`);
  const name = text.slice(0, equals).trim();
  const level = text.slice(equals + 1).trim();
  if (!/^[+-]?\d{1,5}$/.test(level) || Number(level) > 0x7fff) {
    throw new ToolError(`Can't parse feature=level string ${text}: unable to parse ${level} as a short.`);
  }
  return [name, Number(level)];
}

/** The lines of `feature-dependencies` for one `feature=level`. */
export function featureDependencies(text: string): string[] {
  const [name, level] = parseLevel(text);
  if (name === METADATA_VERSION) {
    const version = metadataVersionOf(level);
    if (version === undefined) throw new ToolError(`Unknown metadata.version ${level}`);
    return [`${name}=${level} (${version.name}) has no dependencies.`];
  }
  const range = SUPPORTED_FEATURES.get(name);
  if (range === undefined) throw new ToolError(`Unknown feature: ${name}`);
  if (level < range.min || level > range.max) {
    throw new ToolError(`No feature:${name} with feature level ${level}`);
  }
  const required = requiredMetadataVersion(name, level);
  if (required === 0) return [`${name}=${level} has no dependencies.`];
  return [
    `${name}=${level} requires:`,
    `    ${METADATA_VERSION}=${required} (${metadataVersionOf(required)!.name})`,
  ];
}
