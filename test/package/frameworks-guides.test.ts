/**
 * The components of the guides on React, Svelte, Vue and teams work, in the real jsdom against the built
 * package.
 */
import { test } from 'vitest'
import { readText } from '../setup/project.ts'
import { readmeBlocks } from '../setup/readme-blocks.ts'
import { expectAppTestsPass } from './app-tests.ts'

const guide = 'docs/guides/page.md'

const config = `
  import { svelte } from '@sveltejs/vite-plugin-svelte'
  import vue from '@vitejs/plugin-vue'
  export default {
    plugins: [svelte({ configFile: false }), vue()],
    resolve: { conditions: ['browser'] },
    test: { environment: 'jsdom', setupFiles: ['./test-setup.js'] }
  }`

test('each component shows what another user writes, and passes its own edits on', () => {
  const blocks = readmeBlocks()
    .filter(
      ({ page, file }) =>
        page === guide ||
        [
          'test-setup.js',
          'tasks.jsx',
          'model.js',
          'expense-model.mjs',
          'teams-page.jsx',
          'approval.jsx',
          'firm-total.jsx'
        ].includes(file)
    )
    .map(({ file, text }) => ({
      file,
      // jsdom has neither IndexedDB nor a network, so a device of a test cluster is the peer.
      text:
        file === 'family.js' ? text.replace(/await createPeer\(.*\)/, 'globalThis.device') : text
    }))
  expectAppTestsPass([
    ...blocks,
    { file: 'vitest.config.js', text: config },
    { file: 'frameworks.test.jsx', text: readText('test/package/frameworks-guides.jsx') },
    { file: 'teams.test.jsx', text: readText('test/package/teams-guide.jsx') }
  ])
})
