/** `--model` finds the type of a list in the module that an app has anyway. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { Invocation, type Command } from '../../../src/cli/shell/invocation/command.ts'
import { listOfParts, partsOfList } from '../../../src/cli/data/model/list-name.ts'
import { modelFlags, modelOf } from '../../../src/cli/data/model/load-model.ts'
import type { Model } from '../../../src/cli/data/model/model.ts'
import type { Terminal } from '../../../src/cli/shell/terminal/terminal.ts'
import { emptyNode } from '../../../src/store/crdt/dot-store.ts'
import { plain } from '../../../src/store/peer/collections/formats.ts'
import { startPeer, temporaryFolder } from '../../setup/peers.ts'
import { textOfRelease } from '../../setup/release-sources.ts'

async function load(file: string): Promise<Model> {
  const invocation = new Invocation({ flags: modelFlags } as Command, new Map(), [])
  const environment: Terminal['environment'] = { DYNAMESH_MODEL: file }
  return (await modelOf(invocation, { folder: process.cwd(), environment } as Terminal)) as Model
}

/** The folder has no `node_modules`. */
async function loadFiles(files: Readonly<Record<string, string>>): Promise<Model> {
  const folder = await temporaryFolder()
  for (const [name, text] of Object.entries({ 'package.json': '{"type":"module"}', ...files }))
    await writeFile(join(folder, name), text)
  return load(join(folder, 'model.ts'))
}

const blankOf = (model: Model, list: string): unknown =>
  plain(model.optionsOf(list)?.of)?.read(emptyNode)

describe('a model', () => {
  test('of the team board of 0.5.0 gives each list the type that the app opens it with', async () => {
    const text = textOfRelease('1176e240', 'web/examples/team-board/model.ts')
    const model = await loadFiles({ 'model.ts': text })
    expect(blankOf(model, 'board:7')).toMatchObject({ title: '', assignee: '' })
    expect(blankOf(model, 'records:7')).toBe(0)
    expect(blankOf(model, 'board:7:12:attachments')).toMatchObject({ name: '' })
    expect(blankOf(model, 'comments:7:12')).toMatchObject({ writtenAt: '' })
    expect(blankOf(model, String.raw`records:7\:12`)).toBe(0)
    expect(model.optionsOf('records')).toBeUndefined()
    expect(() => model.mustHave('bored')).toThrow(/no collection for the list "bored".*records:\*/)
  })

  test('opens a group whose name has colons and backslashes', async () => {
    const [model, peer] = [await load('web/starter/model.ts'), await startPeer({ listen: [] })]
    const groups = ['a:b\\', '', '\\:']
    const list = listOfParts(['tasks', ...groups])
    expect(partsOfList(list)).toEqual(['tasks', ...groups])
    expect(model.open(peer, list).list).toBe(list)
  })

  test('may import as for a bundler, and none of its other functions is called', async () => {
    const model = await loadFiles({
      'note.ts': `import { text } from 'dynamesh'\nexport const note = text('blank')`,
      'model.ts': `
        import { encrypted, number } from 'dynamesh'
        import { note } from './note'
        const all = store => store.collection('notes', { of: note })
        let calls = 0
        export const dropTables = name => calls++
        export async function fill(peer) { calls++; peer.collection('filled', { of: note }) }
        export function notesOf(peer, user) { return all(peer).in(user) }
        export const secretsOf = (peer, key) => peer.collection('secrets', { of: encrypted(note, [{ id: 'a', key }]) })
        export const years = (store, year) => store.collection('year-' + year, { of: number(calls) })
        export const collections = { old: { of: note } }`
    })
    expect(model.patterns).toEqual(['notes:*', 'old', 'year-*'])
    expect([blankOf(model, 'notes:ada'), blankOf(model, 'year-2026')]).toEqual(['blank', 0])
  })

  test.for([
    ['export const a = 1', /opens no collection/],
    ['import "./missing"', /cannot be loaded: Cannot find module/],
    ['document.title = "a"', /cannot be loaded: document is not defined/]
  ] as const)('that is %s is refused with the cause', async ([text, message]) => {
    await expect(loadFiles({ 'model.ts': text })).rejects.toMatchObject({
      code: 'ERR_CONFIG',
      message: expect.stringMatching(message)
    })
  })
})
