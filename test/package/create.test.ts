/** `dynamesh create` from a tarball and from git, by the commands of the page "Start". */
import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { newFolder } from '../setup/folders.ts'
import { Shell, stepsOf } from '../setup/followed-page.ts'
import { projectFolder } from '../setup/project.ts'
import { requireHistory } from '../setup/release-sources.ts'
import { long } from '../setup/sample.ts'

const commands = stepsOf('docs/start.md')
  .flatMap(({ text }) => text.split('\n'))
  .filter(line => line.includes('dynamesh create'))

test.each([
  ['a tarball', /\/path\/to\/dynamesh-\S+/, './dynamesh-*.tgz'],
  ['git', /git\+URL/, `git+file://${projectFolder}`]
])(
  'an app that is made from %s passes its tests',
  { ...long, timeout: 900_000 },
  async (source, from, to) => {
    if (source === 'git') requireHistory()
    const folder = newFolder('create')
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
    const script = [
      `npm pack --ignore-scripts --loglevel error ${projectFolder}`,
      commands.find(line => from.test(line))?.replace(from, to) ?? 'false',
      'cd my-app; npm install; npm test'
    ]
    const shell = new Shell(folder, script.join('\n'), { npm_config_yes: 'true' })
    expect(await shell.succeeds()).toContain('4 passed')
    expect(existsSync(join(folder, 'my-app/.gitignore'))).toBe(true)
  }
)
