import type * as Ajv from 'ajv/dist/2020.js';

/** Changes the code that ajv generates for the keywords that it gets wrong. */
export function correctKeywords(ajv: Ajv.Ajv2020, { Name, _, stringify }: typeof Ajv): void {
  // ajv nests the code of each choice in that of the one before it, which overflows the stack for a long list.
  const flatChoices = (rule: Ajv.KeywordCxt): void => {
    const { gen, keyword, schema, it } = rule;
    const [passing, valid] = [gen.let('passing', 0), gen.name('valid')];
    const enough = keyword === 'oneOf' ? 2 : it.opts.unevaluated ? schema.length : 1;
    for (const schemaProp of schema.keys()) {
      gen.if(_`${passing} < ${enough}`);
      const choice = rule.subschema({ keyword, schemaProp, compositeRule: true }, valid);
      gen.if(valid).code(_`${passing}++`);
      rule.mergeEvaluated(choice, Name);
      gen.endIf().endIf();
    }
    rule.setParams({ passing });
    const holds = keyword === 'oneOf' ? _`${passing} === 1` : passing;
    rule.result(holds, rule.reset.bind(rule), () => rule.error(true));
  };
  for (const keyword of ['anyOf', 'oneOf', 'if', 'unevaluatedItems']) {
    const definition = ajv.getKeyword(keyword) as Ajv.CodeKeywordDefinition;
    const code = keyword.endsWith('Of') ? flatChoices : definition.code;
    definition.code = rule => {
      const { it, gen } = rule;
      // ajv would declare these inside a branch, and so count what a failed branch or an earlier item has evaluated.
      if (it.opts.unevaluated && it.items !== true)
        it.items = gen.var('items', _`${it.items ?? 0} === true ? Infinity : ${it.items ?? 0} ?? 0`);
      // It runs `unevaluatedItems` only for lists, and compares their length with `items`, which must be a number.
      if (
        it.opts.unevaluated &&
        keyword !== 'unevaluatedItems' &&
        it.props !== true &&
        !(it.props instanceof Name)
      )
        it.props = gen.var('props', _`Object.assign(Object.create(null), ${stringify(it.props ?? {})})`);
      code(rule);
    };
  }
}
