/**
 * An app's model as the commands use it: for the name of a list, it finds the options of its
 * collection, and so the type of its entries. `load-model.ts` builds it from the module that
 * `--model` names.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { isHistory } from '../../../app/keys/history-names.ts'
import type { CheckedRules } from '../../../app/model/rules.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Collection, CollectionOptions } from '../../../store/api/collections.ts'
import type { Peer } from '../../../store/api/peer.ts'
import type { Declaration } from './declarations.ts'
import { listOfParts, partsOfList } from './list-name.ts'

export class Model {
  /**
   * The names of the collections that each team has, and of those that each user has for herself.
   * Both are `undefined` unless the module exports a model, or the rules of `defineTeams`.
   */
  readonly teamCollections: readonly string[] | undefined
  readonly privateCollections: readonly string[] | undefined
  readonly #definition: CheckedRules['model']
  readonly #file: string
  readonly #declarations: readonly Declaration[]

  constructor(file: string, declarations: readonly Declaration[], rules?: CheckedRules) {
    // A *history* is a collection that records who has changed what. Histories are left out, so
    // that `dynamesh undo` does not erase the record of the mistake that it undoes.
    this.teamCollections = rules && [...rules.teamCollections].filter(name => !isHistory(name))
    this.privateCollections = rules && [...rules.private.keys()].filter(name => !isHistory(name))
    this.#definition = rules?.model
    this.#file = file
    this.#declarations = declarations
  }

  /** True if the app's module exports a model that was made by `defineModel`. */
  get isDefined(): boolean {
    return this.#definition !== undefined
  }

  /** What to say if `list` is the bare name of a collection whose entries are all in scopes. */
  scopeAdviceFor(list: string): string | undefined {
    const audience = this.#definition?.collections.get(list)?.audience ?? 'public'
    if (audience === 'public') return undefined
    const [owner, flag] = audience === 'team' ? ['team', '--team ID'] : ['user', '--user NAME']
    return `each ${owner} has its own list of ${list}; name one with ${flag} --collection ${list}`
  }

  schemaOf(list: string): StandardSchemaV1 | undefined {
    const { schema } = Object(this.optionsOf(list)) as { readonly schema?: StandardSchemaV1 }
    return this.#definition?.collections.get(partsOfList(list)[0])?.schema ?? schema
  }

  /**
   * The lists that the model declares, such as `tasks`, or `records:*` for a collection that has
   * only scopes.
   */
  get patterns(): readonly string[] {
    const patterns = this.#declarations.map(({ name, hasOnlyScopes }) =>
      hasOnlyScopes ? `${name}:*` : name
    )
    return [...new Set(patterns)].toSorted()
  }

  /** `undefined` for a list that the model does not declare. A scope has the type of its collection. */
  optionsOf(list: string): CollectionOptions<unknown> | undefined {
    const parts = partsOfList(list)
    // In a scope's name, a collection escapes only `:` and `\`. So no collection makes a list like
    // `a:b\c`, which changes when it is parsed and joined again.
    if (listOfParts(parts) !== list) return undefined
    const [name, scope] = parts
    const declared = this.#declarations.find(each => each.name === name)
    return declared?.hasOnlyScopes === true && scope === undefined ? undefined : declared?.options
  }

  /** Throws `ERR_USAGE` for a list that the model does not declare. */
  mustHave(list: string): CollectionOptions<unknown> {
    const options = this.optionsOf(list)
    if (options !== undefined) return options
    throw new StoreError(
      'ERR_USAGE',
      `${this.#file} has no collection for the list ${JSON.stringify(list)}. It has: ${this.patterns.join(', ')}.`
    )
  }

  /** The list as the app opens it. Throws like {@link mustHave}. */
  open(peer: Pick<Peer, 'collection'>, list: string): Collection<unknown> {
    const [name, ...scopes] = partsOfList(list)
    const whole: Collection<unknown> = peer.collection(name, this.mustHave(list))
    return scopes.reduce((outer, scope) => outer.in(scope), whole)
  }
}
