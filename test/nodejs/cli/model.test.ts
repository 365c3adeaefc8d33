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
  test('gives the scopes of a team its types, and names its collections for an unknown list', async () => {
    const model = await load('web/starter/model.ts')
    expect(blankOf(model, 'tasks:7')).toMatchObject({ title: '' })
    expect(blankOf(model, String.raw`tasks:7\:12:old`)).toMatchObject({ title: '' })
    expect(model.optionsOf('tasks')).toBeUndefined()
    expect(() => model.mustHave('bored')).toThrow(/no collection for the list "bored".*tasks:\*/)
  })

  test('opens a group whose name has colons and backslashes', async () => {
    const [model, peer] = [await load('web/starter/model.ts'), await startPeer({ listen: [] })]
    const groups = ['a:b\\', '', '\\:']
    const list = listOfParts(['tasks', ...groups])
    expect(partsOfList(list)).toEqual(['tasks', ...groups])
    expect(model.open(peer, list).list).toBe(list)
  })

  test('may import as for a bundler, and none of its functions is called', async () => {
    const model = await loadFiles({
      'note.ts': `import { text } from 'dynamesh'\nexport const note = text('blank')`,
      'model.ts': `
        import { note } from './note'
        export const draftsOf = peer => peer.collection('drafts', { of: note })
        export const collections = { notes: { of: note } }`
    })
    expect(model.patterns).toEqual(['notes'])
    expect([blankOf(model, 'notes'), blankOf(model, 'notes:ada')]).toEqual(['blank', 'blank'])
  })

  test.for([
    ["export const all = peer => peer.collection('a')", /declares no.*export const collections/],
    ['import "./missing"', /cannot be loaded: Cannot find module/],
    ['document.title = "a"', /cannot be loaded: document is not defined/]
  ] as const)('that is %s is refused with the cause', async ([text, message]) => {
    await expect(loadFiles({ 'model.ts': text })).rejects.toMatchObject({
      code: 'ERR_CONFIG',
      message: expect.stringMatching(message)
    })
  })
})
