/**
 * The files of the guide on testing pass, run by Vitest in the real jsdom against the built
 * package.
 */
import { test } from 'vitest'
import { readmeBlocks } from '../setup/readme-blocks.ts'
import { expectAppTestsPass } from './app-tests.ts'

const blocks = readmeBlocks().filter(
  ({ page, file }) => (page === 'docs/guides/testing.md' && file !== '') || file === 'my-cards.jsx'
)

test('every test of the guide passes, and none prints a warning', () => {
  expectAppTestsPass(blocks)
})
