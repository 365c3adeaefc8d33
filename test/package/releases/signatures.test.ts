/**
 * The comparison of signatures finds the changes that break a program, and lets the others pass.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Declarations } from './declarations.ts'
import { installDeclarations } from './programs.ts'

const base = `
declare const brand: unique symbol
export type Token = Uint8Array & { readonly [brand]: true }
export interface Options { readonly w?: number; readonly mode?: 'fast' | 'safe' }
export interface Result { readonly state: 'up' | 'down'; readonly texts: readonly string[]; readonly token: Token }
export type Tree = boolean | readonly Tree[]
export declare function depthOf(tree: Tree): number
export interface Storage { read(key: string): Promise<string> }
export interface Events { readonly joined: { readonly peer: string } }
export interface Peer {
  put(key: string | Uint8Array, token: Token | null, options?: Options): Promise<Result>
  watch(listener: (result: Result) => void): void
  storage(): Storage
}
export declare function start(storage: Storage): Peer
export declare function bind(peer: Peer): void
export {}
`

const changes: readonly (readonly [
  title: string,
  before: string,
  after: string,
  findings: readonly string[]
])[] = [
  ['a parameter that takes less', 'key: string | Uint8Array', 'key: string', ['Peer.put(key) was']],
  [
    'a parameter that becomes required',
    'options?: Options',
    'options: Options | undefined',
    ['Peer.put(options) is required now']
  ],
  [
    'a new required parameter',
    'bind(peer: Peer',
    'bind(peer: Peer, name: string',
    ['bind(name) is required now']
  ],
  [
    'a parameter that gains a brand',
    'key: string | Uint8Array',
    'key: string | Token',
    ['Peer.put(key) was']
  ],
  ['a new required option', 'w?: number;', 'w?: number; r: number;', ['Options.r is required now']],
  ['an option that loses a value', "'fast' | 'safe'", "'safe'", ['Options.mode was']],
  [
    'a result that may be missing',
    'Promise<Result>',
    'Promise<Result | undefined>',
    ['Peer.put() was']
  ],
  [
    'a field of another type',
    'texts: readonly string[]',
    'texts: readonly number[]',
    ['Result.texts was']
  ],
  [
    'a function that becomes asynchronous',
    'storage(): Storage',
    'storage(): Promise<Storage>',
    ['Storage.read is gone']
  ],
  [
    'a listener that gets something else',
    'result: Result',
    'result: null',
    ['Peer.watch(listener)(result) was']
  ],
  ['an event with another detail', 'peer: string', 'peer: number', ['Events.joined.peer was']],
  [
    'a type that contains itself, and takes less',
    'Tree = boolean',
    'Tree = true',
    ['depthOf(tree) was']
  ],
  [
    'a new method of what programs implement',
    'Storage { read',
    'Storage { erase(): void; read',
    ['Storage.erase is required now']
  ],
  [
    'a new method of what programs only pass back',
    'storage(): Storage',
    'storage(): Storage; stop(): void',
    []
  ],
  ['a new option', 'w?: number;', 'w?: number; r?: number;', []],
  ['a new state', "'up' | 'down'", "'up' | 'down' | 'joining'", []],
  ['a parameter that takes more', 'token: Token | null', 'token: Uint8Array | null | undefined', []]
]

let scratch: string
let declarations: Declarations
let folders: readonly string[]

beforeAll(() => {
  scratch = mkdtempSync(join(tmpdir(), 'dynamesh-signatures-'))
  const manifest = JSON.stringify({ exports: { '.': './dist/index.d.ts' } })
  folders = [...changes.map(([, before, after]) => base.replace(before, after)), base].map(
    (text, at) =>
      installDeclarations(join(scratch, `${at}`), {
        'package.json': manifest,
        'dist/index.d.ts': text
      })
  )
  declarations = new Declarations(folders)
})

afterAll(() => rmSync(scratch, { recursive: true, force: true }))

for (const [at, [title, before, , findings]] of changes.entries())
  test(`${title} ${findings.length === 0 ? 'breaks nothing' : 'is found'}`, () => {
    expect(base).toContain(before)
    const found = declarations.brokenSignatures(folders.at(-1) ?? '', folders[at] ?? '')
    expect(found).toEqual(findings.map((finding): unknown => expect.stringContaining(finding)))
  })
