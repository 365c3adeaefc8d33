/** What an operator reads when an app does not start. */
import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { projectFolder } from '../../../setup/project.ts'

const start = "(await import('dynamesh/server')).startServer({ cluster: 'shop', data: '' })"
const run = (program: string) =>
  spawnSync(process.execPath, ['--input-type=module', '-e', program], {
    cwd: projectFolder,
    encoding: 'utf8'
  })

test('a failed start that nobody catches is one message', () => {
  expect(run(`await ${start}`)).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/^dynamesh: .* \[ERR_OPTIONS\]\n$/)
  })
})

test("an app's own handler gets the error, and another error keeps its stack", () => {
  const handler = 'error => { console.log(error.code); setImmediate(() => null.x) }'
  expect(run(`process.once('uncaughtException', ${handler}); await ${start}`)).toMatchObject({
    stdout: 'ERR_OPTIONS\n',
    stderr: expect.stringMatching(/TypeError.*\n +at /)
  })
})

test('a bad setting of the starter is one message', () => {
  expect(
    run("process.env.PORT = 'web'; await import('./web/starter/server/settings.ts')")
  ).toMatchObject({ status: 1, stderr: 'Error: Set PORT to a number up to 65535.\n' })
})
