/**
 * Loads an app's model for `--model FILE`: imports that module, and builds a `Model` from its
 * exports. A *model* declares the app's collections and their data types, which a command needs in
 * order to decode and edit entries.
 *
 * The module can declare them in two ways:
 *
 * - It exports the result of `defineModel`. That has the rules for writes as well as the
 *   collections, so the code calls it `rules`.
 * - It exports an object `collections` with the options of each collection (`listedIn`). Its rules,
 *   if it has any, are then an exported result of `defineTeams` (`rulesIn`).
 */
import { access } from 'node:fs/promises'
import modules, { type ResolveHookSync } from 'node:module'
import { pathToFileURL } from 'node:url'
import type { CheckedRules } from '../../../app/model/rules.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Flags, Invocation } from '../../shell/invocation/command.ts'
import { namedPath, reason } from '../../shell/terminal/named-file.ts'
import type { Terminal } from '../../shell/terminal/terminal.ts'
import { declaredBy, listedIn, modelsIn, rulesIn } from './declarations.ts'
import { Model } from './model.ts'

export const modelFlags: Flags = {
  model: {
    kind: 'text',
    value: 'FILE',
    help: "The module that exports the app's model, such as model.ts. It is run. Default: the variable DYNAMESH_MODEL."
  }
}

/** Loads the model, or resolves to `undefined` if none is named. Throws `ERR_CONFIG`. */
export async function modelOf(
  invocation: Invocation,
  terminal: Terminal
): Promise<Model | undefined> {
  const file = invocation.text('model') ?? (terminal.environment['DYNAMESH_MODEL'] || undefined)
  if (file === undefined) return undefined
  const exports = await exportsOf(namedPath(terminal, file), file)
  const rules = onlyModelIn(exports, file)
  if (rules !== undefined) {
    // A model has no encryption keys. So the module may also export its encrypted collections, with
    // their keys, in `collections`.
    const withKeys = listedIn(exports).filter(
      ({ name }) => rules.model?.collections.get(name)?.encrypted !== undefined
    )
    return new Model(file, [...declaredBy(rules), ...withKeys], rules)
  }
  const declarations = listedIn(exports)
  if (declarations.length > 0) return new Model(file, declarations, rulesIn(exports))
  throw new StoreError(
    'ERR_CONFIG',
    `${file} declares no collection. Export the result of defineModel, or name the types like this: export const collections = { tasks: { of: task } }.`
  )
}

/** The model that a server checks writes by. Throws `ERR_CONFIG`. */
export async function serversModelIn(terminal: Terminal, file: string): Promise<CheckedRules> {
  const rules = onlyModelIn(await exportsOf(namedPath(terminal, file), file), file)
  if (rules !== undefined) return rules
  throw new StoreError(
    'ERR_CONFIG',
    `${file} exports no result of defineModel. Only such a model has rules that a server can check.`
  )
}

function onlyModelIn(exports: object, file: string): CheckedRules | undefined {
  const [first, second] = modelsIn(exports)
  if (second === undefined) return first
  throw new StoreError('ERR_CONFIG', `${file} exports several models. Name a module that has one.`)
}

async function exportsOf(path: string, file: string): Promise<object> {
  // Bun lacks these hooks, and resolves the app's imports as they are.
  const hooks = (modules as Partial<typeof modules>).registerHooks?.({ resolve })
  try {
    await access(path)
    return (await import(pathToFileURL(path).href)) as object
  } catch (cause) {
    const advice =
      Reflect.get(Object(cause), 'code') === 'ERR_UNKNOWN_FILE_EXTENSION'
        ? ' Node.js runs .js, .mjs and .ts.'
        : ''
    throw new StoreError(
      'ERR_CONFIG',
      `The model ${file} cannot be loaded: ${reason(cause).replace(/\.$/, '')}.${advice}`,
      { cause }
    )
  } finally {
    hooks?.deregister()
  }
}

/**
 * Resolves the imports of the model's module. `dynamesh` leads to this program's own copy, so the
 * model's data types fit the code that merges them, and a server needs no `node_modules`. An app
 * with a bundler may import `./task` or `./task.js` for the file `task.ts`, so those endings are
 * tried too.
 */
const resolve: ResolveHookSync = (specifier, context, next) => {
  if (/^dynamesh(\/|$)/.test(specifier))
    return next(specifier, { ...context, parentURL: import.meta.url })
  try {
    return next(specifier, context)
  } catch (error) {
    const stem = specifier.replace(/\.js$/, '')
    for (const ending of specifier.startsWith('.') ? ['.ts', '.js', '/index.ts', '/index.js'] : [])
      try {
        return next(stem + ending, context)
      } catch {
        // The first error is thrown, because it names the import as the app has written it.
      }
    throw error
  }
}
