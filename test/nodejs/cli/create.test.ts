/** What `dynamesh create` refuses. `test/e2e/app/tutorial.test.ts` runs the app that it writes. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { typedFolder } from '../../../src/cli/commands/create.ts'
import { appName, starterFiles } from '../../../src/cli/dev/create/create-app.ts'
import { newFolder } from '../../setup/folders.ts'
import { editorFiles } from '../../setup/editor-files.ts'
import { readText } from '../../setup/project.ts'
import { runCommand } from '../../setup/processes/test-terminal.ts'

test.each([
  ['a folder that is not empty', '.', 64, 'is not empty: it has .notes'],
  ['a file', '.notes', 74, 'is no folder'],
  ['an empty name', '', 64, 'A path is empty']
])('%s is refused, and nothing is written', async (_what, name, code, said) => {
  const folder = newFolder('create')
  onTestFinished(() => rmSync(folder, { recursive: true }))
  for (const file of ['.DS_Store', '.notes']) writeFileSync(join(folder, file), 'mine')
  const result = await runCommand(['create', name], { folder })
  expect(result).toMatchObject({ code, stderr: expect.stringContaining(said) })
  expect(readdirSync(folder).toSorted()).toEqual(['.DS_Store', '.notes'])
})

test("an editor's files in a starter do not reach the app", async () => {
  const folder = newFolder('starter')
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const strays = editorFiles.flatMap(path => [path, join('page', path)])
  for (const path of ['.gitignore.template', 'page/main.tsx', ...strays]) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), '')
  }
  const paths = (await starterFiles(folder, 'shop')).map(([path]) => path)
  expect(paths.toSorted()).toEqual(['.gitignore', join('page', 'main.tsx')])
})

test.each([
  ["Ada's <Shop> 2", 'ada-s-shop-2'],
  ['商店', 'app'],
  ['x'.repeat(200), 'x'.repeat(40)]
])('the name of the folder %j becomes one that fits npm, code and a cluster', (folder, name) => {
  expect(appName(folder)).toBe(name)
})

test.each(['my-app', "Ada's Shop", 'cost$HOME', 'the "best" `app`'])(
  'a shell reads the folder %j back from the cd that is printed',
  folder => {
    const line = `printf %s ${typedFolder(folder)}`
    expect(execFileSync('sh', ['-c', line], { encoding: 'utf8' })).toBe(folder)
  }
)

test.each(['starter', 'starter-p2p'])(
  'the %s asks for the versions that this project is tested with',
  starter => {
    const versionsIn = (file: string): Record<string, string | undefined> => {
      const manifest = JSON.parse(readText(file)) as Record<string, object>
      return { ...manifest['dependencies'], ...manifest['devDependencies'] }
    }
    const ours = versionsIn('package.json')
    expect({
      ...ours,
      dynamesh: 'file:vendor/dynamesh.tgz',
      typescript: ours['@typescript/native']?.replace('npm:typescript@', '')
    }).toMatchObject(versionsIn(`web/${starter}/package.json.template`))
  }
)
