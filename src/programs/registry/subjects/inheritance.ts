import {
  isFields,
  type JsonFields,
  metadataOf,
  type SchemaContent,
  type SchemaMetadata,
} from '../../../common/schemas/topic/schema-content.ts';
import type { Config } from '../../../common/schemas/topic/store-look-ups.ts';

/** The property that makes a schema a version of its own, even if an earlier one has the same text. */
const VERSION_PROPERTY = 'confluent:version';

/**
 * The schema with the metadata and rules that it gets as a new version: its own or else those of the `previous` version,
 * between the defaults and the overrides of the configuration.
 */
export function withInherited(
  content: SchemaContent,
  previous: SchemaContent | undefined,
  config: Config,
): SchemaContent {
  const metadata = content.metadata ?? (previous && withoutVersion(previous).metadata);
  const ruleSets = [config.defaultRuleSet, content.ruleSet ?? previous?.ruleSet, config.overrideRuleSet];
  return {
    ...content,
    metadata: mergedMetadata([config.defaultMetadata, metadata, config.overrideMetadata]),
    ruleSet: mergedRules(ruleSets.filter(isFields)),
  };
}

export function withVersion(content: SchemaContent, version: number): SchemaContent {
  const own = { properties: { [VERSION_PROPERTY]: String(version) } };
  return { ...content, metadata: mergedMetadata([content.metadata, own]) };
}

export function withoutVersion(content: SchemaContent): SchemaContent {
  const { [VERSION_PROPERTY]: version, ...properties } = content.metadata?.properties ?? {};
  if (version === undefined) return content;
  const metadata = metadataOf({ ...content.metadata, properties })!;
  return { ...content, metadata: Object.keys(metadata).length === 0 ? undefined : metadata };
}

/** A later layer replaces the tags and properties of the same name. */
function mergedMetadata(given: readonly unknown[]): SchemaMetadata | undefined {
  const layers = given.flatMap(each => metadataOf(each) ?? []);
  if (layers.length === 0) return undefined;
  return metadataOf({
    tags: Object.fromEntries(layers.flatMap(({ tags = {} }) => Object.entries(tags))),
    properties: Object.fromEntries(layers.flatMap(({ properties = {} }) => Object.entries(properties))),
    sensitive: layers.flatMap(({ sensitive = [] }) => sensitive),
  });
}

/** A later layer replaces the rules of the same name in each list. */
function mergedRules(layers: readonly JsonFields[]): JsonFields | undefined {
  if (layers.length < 2) return layers[0];
  const merged = new Map<string, unknown>();
  for (const [list, rules] of layers.flatMap(each => Object.entries(each))) {
    const earlier = merged.get(list);
    if (Array.isArray(earlier) && Array.isArray(rules)) {
      const names = new Set(rules.map(rule => rule?.name));
      merged.set(list, [...earlier.filter(rule => !names.has(rule?.name)), ...rules]);
    } else if (rules !== null) merged.set(list, rules);
  }
  return Object.fromEntries(merged);
}
