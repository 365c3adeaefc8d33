/** What the public types promise. `npm run typecheck` checks the type assertions. */
import { once } from 'node:events'
import ts from 'typescript'
import { expect, expectTypeOf, test } from 'vitest'
import type {
  ContextInput,
  GetResult,
  Json,
  json,
  Peer,
  UpdateOptions,
  WatchOptions
} from '../../../../src/entry/nodejs.ts'
import { readText } from '../../../setup/project.ts'
import { startPeer } from '../../../setup/peers.ts'

test('stored bytes and text are contexts, a Date is no JSON, and a signal may be undefined', () => {
  interface Tree {
    readonly name?: string
    readonly children: readonly Tree[]
  }
  expectTypeOf<string>().toExtend<ContextInput>()
  expectTypeOf<Uint8Array>().toExtend<ContextInput>()
  expectTypeOf<GetResult['context']>().toExtend<ContextInput>()
  expectTypeOf<Parameters<typeof json<Tree>>>().toEqualTypeOf<[]>()
  expectTypeOf<Parameters<typeof json<Date>>['length']>().toEqualTypeOf<1>()
  expectTypeOf<Parameters<typeof json<{ all: { at?: Date }[] }>>['length']>().toEqualTypeOf<1>()
  expectTypeOf<Date>().not.toExtend<Json>()
  expectTypeOf<{ signal: undefined }>().toExtend<
    UpdateOptions & WatchOptions & Parameters<Peer['leave']>[0]
  >()
})

test('a peer is an EventTarget', async () => {
  const peer = await startPeer()
  const targets: unknown[] = []
  expect(peer).toBeInstanceOf(EventTarget)
  peer.addEventListener('mine', { handleEvent: ({ target }) => void targets.push(target) }, false)
  peer.dispatchEvent(new Event('mine'))
  expect(targets[0]).toBe(peer)
  await Promise.all([once(peer, 'key:changed'), peer.put('k', null, 'v', { signal: undefined })])
})

test('every public call has an example', () => {
  const files = [
    'store/api/peer',
    'store/api/collections',
    'store/api/presence',
    'store/crdt/data-types',
    'store/peer/collections/json-codec',
    'integrations/react/live-hooks',
    'integrations/react/use-peer',
    'integrations/yjs/sync-doc',
    'integrations/yjs/synced-doc',
    'integrations/yjs/use-doc',
    'platforms/secret',
    'entry/browser',
    'entry/react',
    'entry/nodejs'
  ]
  const calls = files.flatMap(file =>
    ts
      .createSourceFile(file, readText(`src/${file}.ts`), ts.ScriptTarget.Latest, true)
      .statements.flatMap((node): readonly ts.NamedDeclaration[] => {
        if (ts.isFunctionDeclaration(node))
          return node.getText().startsWith('export') && !node.name?.text.endsWith('Platform')
            ? [node]
            : []
        return ts.isInterfaceDeclaration(node) && !['Codec', 'DataType'].includes(node.name.text)
          ? node.members.filter(ts.isMethodSignature)
          : []
      })
  )
  // Users see the overloads of a function, and never the implementation that follows them.
  const isImplementation = (call: ts.NamedDeclaration, index: number): boolean =>
    ts.isFunctionDeclaration(call) &&
    call.body !== undefined &&
    calls[index - 1]?.parent === call.parent &&
    calls[index - 1]?.name?.getText() === call.name?.getText()
  const bare = calls.filter(
    (call, index) =>
      !isImplementation(call, index) &&
      !call.getFullText().includes('@example') &&
      !call.getText().includes('Parameters<EventTarget')
  )
  expect(calls.length).toBeGreaterThan(50)
  expect(bare.map(call => call.name?.getText())).toEqual([])
})
