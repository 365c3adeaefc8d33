/**
 * The tests that the guides print pass, run by Vitest in the real jsdom against the built
 * package.
 */
import { test } from 'vitest'
import { readText } from '../setup/project.ts'
import { readmeBlocks } from '../setup/readme-blocks.ts'
import { expectAppTestsPass } from './app-tests.ts'

const tried = ['model.js', 'tasks.jsx', 'my-cards.jsx', 'notes-app.jsx']
const blocks = readmeBlocks().filter(
  ({ page, file }) =>
    (page === 'docs/reference/calls/testing.md' && file !== '') ||
    file.endsWith('.test.jsx') ||
    tried.includes(file)
)

/** It follows the printed test of a component, whose set-up it uses. */
const refusedWrite = `
test('a helper adds no task', async () => {
  await app.teams.add('flat', 'cara', 'helper')
  const { team } = await openAs('cara')
  const adding = team.tasks.put('1', { title: 'Buy cake', done: false })
  await expect(adding).rejects.toMatchObject({ code: 'ERR_REJECTED' })
})
`

test('every test of the guides passes, and none prints a warning', () => {
  expectAppTestsPass([
    ...blocks.map(({ file, text }) => ({
      file,
      text: file === 'tasks.test.jsx' ? text + refusedWrite : text
    })),
    { file: 'peers.test.jsx', text: readText('test/package/peers-guide.jsx') },
    { file: 'tanstack.test.jsx', text: readText('test/package/tanstack-guide.jsx') }
  ])
})
