/**
 * The comparison of signatures finds the changes that break a program, and lets the others pass.
 */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { newFolder } from '../../setup/folders.ts'
import { Declarations } from './declarations.ts'
import { installDeclarations } from './programs.ts'
import { brokenSignatures } from './signatures.ts'

/** What the entry exports. */
const api = `
import type { Brand, ReadOptions } from './inside.js'
export type Token = Uint8Array & Brand
export interface Options { readonly w?: number; readonly mode?: 'fast' | 'safe' }
export interface Result { readonly state: 'up' | 'down'; readonly texts: readonly string[]; readonly token: Token }
export type Tree = boolean | readonly Tree[]
export type Code = 'full' | 'gone'
export type Change = { readonly kind: 'put'; readonly text: string } | { readonly kind: 'delete' }
export declare function depthOf(tree: Tree): number
export interface Storage { read(key: string): Promise<string> }
export interface Events { readonly joined: { readonly peer: string } }
export interface List<Value> { first(): Value; last(options?: ReadOptions): Change }
export interface Peer {
  put(key: string | Uint8Array, token: Token | null, options?: Options): Promise<Result>
  watch(listener: (result: Result) => void): void
  clear(list: string): Promise<void>
  step<Value>(name: string, work: () => Value): Promise<Value>
  storage(): Storage
  code(): Code
  list(): List<string>
}
export interface Facts { readonly user: string }
export interface Rule { decide(input: string, facts: Facts): boolean }
export declare function serve(rule: Rule): void
export declare function start(storage: Storage): Peer
export declare function bind(peer: Peer): void
export declare function useList<Value>(list: List<Value>, options?: { readonly limit?: number }): Value
export declare function isPeer(value: unknown): value is Peer
export declare class Failure { #private; constructor(code: Code); describe(isLong: boolean): string }
`
const inside = `
declare const brand: unique symbol
export interface Brand { readonly [brand]: true }
export interface ReadOptions { readonly r?: number }
export {}
`

type Change = readonly [title: string, before: string, after: string, finding?: string]

const breaks: readonly Change[] = [
  [
    'a parameter that takes less',
    'key: string | Uint8Array',
    'key: string',
    'Peer.put: called with 2'
  ],
  [
    'a parameter that becomes required',
    'options?: Options',
    'options: Options | undefined',
    'Peer.put: called with 2'
  ],
  ['a parameter that is gone', ', options?: Options', '', 'Peer.put: called with 3'],
  [
    'a new required parameter',
    'bind(peer: Peer',
    'bind(peer: Peer, name: string',
    'bind: called with 1'
  ],
  [
    'a parameter that gains a brand',
    'key: string | Uint8Array',
    'key: string | Token',
    'Peer.put: called'
  ],
  [
    'a new parameter that takes no index',
    'clear(list: string',
    'clear(list: string, options?: Options',
    'Peer.clear: given to map'
  ],
  [
    'a new required option',
    'w?: number;',
    'w?: number; r: number;',
    'Options: written by a program'
  ],
  ['an option that is gone', 'readonly w?: number;', '', 'Options.w: given'],
  ['an option that loses a value', "'fast' | 'safe'", "'safe'", 'Options: written by a program'],
  [
    'an option of a type that no entry exports',
    'r?: number',
    'r?: 1 | 2',
    'ReadOptions: written by a program'
  ],
  [
    'an option that decides a type parameter',
    'limit?: number',
    'limit?: number; readonly initial?: Value',
    'useList: called with options of its `Parameters`'
  ],
  [
    'a result that may be missing',
    'Promise<Result>',
    'Promise<Result | undefined>',
    'Peer.put: called'
  ],
  [
    'a result where there was none',
    'Promise<void>',
    'Promise<number>',
    'Peer.clear: called with 1'
  ],
  [
    'a generic result of another type',
    'Promise<Value>',
    'Promise<Readonly<Value>[]>',
    'Peer.step: called'
  ],
  [
    'a type parameter that takes less',
    'step<Value>',
    'step<Value extends object>',
    'Peer.step: called'
  ],
  [
    'a further type parameter',
    'step<Value>',
    'step<Value, Other>',
    'Peer.step: called with type arguments'
  ],
  [
    'a field of another type',
    'texts: readonly string[]',
    'texts: readonly number[]',
    'Result.texts: read'
  ],
  ['a field that becomes optional', 'readonly texts:', 'readonly texts?:', 'Result.texts: read'],
  ['a state that is gone', "'up' | 'down'", "'up'", "Result.state: compared with 'down'"],
  ['a code that is gone', "'full' | 'gone'", "'full' | 'lost'", "Code: compared with 'gone'"],
  [
    'a case that loses a field',
    "'put'; readonly text: string",
    "'put'",
    "Change { kind: 'put' }.text: read"
  ],
  [
    'a function that becomes asynchronous',
    'storage(): Storage',
    'storage(): Promise<Storage>',
    'Peer.storage: called'
  ],
  ['a listener that gets something else', 'result: Result', 'result: null', 'Peer.watch: called'],
  ['an event with another detail', 'peer: string', 'peer: number', 'Events.joined.peer: read'],
  [
    'a type that contains itself, and takes less',
    'Tree = boolean',
    'Tree = true',
    'Tree: written by a program'
  ],
  [
    'a new method of what programs implement',
    'Storage { read',
    'Storage { erase(): void; read',
    'Storage: written by a program'
  ],
  [
    "a new field that a test must give to the program's own function",
    'user: string',
    'user: string; readonly sentAt: number',
    'Rule.decide: called by a test'
  ],
  [
    "an overload that takes the types from the program's own function",
    'facts: Facts): boolean',
    'facts: Facts): boolean; decide(input: string, facts: object): boolean',
    'Rule.decide: written without types'
  ],
  ['a guard that tells nothing', 'value is Peer', 'boolean', 'isPeer: used as a guard'],
  [
    'a constructor that needs more',
    'constructor(code: Code',
    'constructor(code: Code, text: string',
    'Failure: called with 1'
  ],
  [
    'a method of a class that takes less',
    'isLong: boolean',
    'isLong: true',
    'Failure.describe: called'
  ]
]

const harmless: readonly Change[] = [
  [
    'a new method of what programs only pass back',
    'storage(): Storage',
    'storage(): Storage; stop(): void'
  ],
  [
    'a new field of a result',
    'readonly token: Token',
    'readonly token: Token; readonly dot: string'
  ],
  ['a new option', 'w?: number;', 'w?: number; r?: number;'],
  ['a new state', "'up' | 'down'", "'up' | 'down' | 'joining'"],
  ['a new code', "'full' | 'gone'", "'full' | 'gone' | 'old'"],
  [
    'a new case',
    "{ readonly kind: 'delete' }",
    "{ readonly kind: 'delete' } | { readonly kind: 'move' }"
  ],
  ['a parameter that takes more', 'token: Token | null', 'token: Uint8Array | null | undefined'],
  [
    'a new parameter that takes an index too',
    'clear(list: string',
    'clear(list: string, options?: Options | number'
  ],
  ['another name for a type that no entry exports', 'ReadOptions', 'GetOptions']
]

const changes = [...breaks, ...harmless]
let scratch: string
let found: readonly (readonly string[])[]

beforeAll(() => {
  scratch = newFolder('signatures')
  // Only pages get this entry, so a check of the main entry under Node.js would find nothing.
  const exports = { './part': { browser: './dist/api.d.ts', default: './dist/empty.d.ts' } }
  const install = (name: string, change = (text: string): string => text): string =>
    installDeclarations(join(scratch, name), {
      'package.json': JSON.stringify({ exports }),
      'dist/api.d.ts': change(api),
      'dist/inside.d.ts': change(inside),
      'dist/empty.d.ts': 'export {}'
    })
  const old = install('old')
  const folders = changes.map(([, before, after], at) =>
    install(`${at}`, text => text.replaceAll(before, after))
  )
  found = brokenSignatures(
    scratch,
    new Declarations([old, ...folders]),
    folders.map(folder => [old, folder])
  )
})

afterAll(() => rmSync(scratch, { recursive: true, force: true }))

for (const [at, [title, before, , finding]] of changes.entries())
  test(`${title} ${finding === undefined ? 'breaks nothing' : 'is found'}`, () => {
    expect(api + inside).toContain(before)
    if (finding === undefined) expect(found[at]).toEqual([])
    else expect(found[at]).toContainEqual(expect.stringContaining(finding))
  })
