/** Builds the page and its service worker with Vite. */
import { fileURLToPath } from 'node:url'
import { build, type Plugin } from 'vite'

const at = (path: string): string => fileURLToPath(new URL(`../page/${path}`, import.meta.url))

/**
 * Tells the service worker which files there are. The id changes its text with each build, and so
 * browsers notice a new version.
 */
const fileList: Plugin = {
  name: 'file-list',
  enforce: 'post',
  generateBundle(_options, bundle) {
    const worker = bundle['service-worker.js']
    const files = Object.keys(bundle).filter(name => name.startsWith('assets/'))
    if (worker?.type === 'chunk')
      worker.code = `self.build = ${JSON.stringify({ id: crypto.randomUUID(), files })};\n${worker.code}`
  }
}

export async function buildPage(outDir: string): Promise<void> {
  await build({
    root: at(''),
    configFile: false,
    logLevel: 'error',
    plugins: [fileList],
    build: {
      outDir,
      emptyOutDir: true,
      rolldownOptions: {
        input: { index: at('index.html'), 'service-worker': at('service-worker.ts') },
        output: {
          entryFileNames: ({ name }) =>
            name === 'service-worker' ? '[name].js' : 'assets/[name]-[hash].js'
        }
      }
    }
  })
}
