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
    (page === 'docs/guides/testing.md' && file !== '') ||
    file.endsWith('.test.jsx') ||
    tried.includes(file)
)

test('every test of the guides passes, and none prints a warning', () => {
  expectAppTestsPass([
    ...blocks,
    { file: 'peers.test.jsx', text: readText('test/package/peers-guide.jsx') },
    { file: 'tanstack.test.jsx', text: readText('test/package/tanstack-guide.jsx') }
  ])
})
