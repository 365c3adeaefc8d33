/**
 * Builds the page and its service worker into `dist/`, which anybody may read. The code that renders
 * the first rows goes into `dist-server/`.
 */
import { globSync, statSync } from 'node:fs'
import { resolve, sep } from 'node:path'
import react from '@vitejs/plugin-react'
import { defineConfig, type Plugin } from 'vite'

/** Tells the service worker which files to keep. Its text changes with each build, so it updates. */
const listFiles: Plugin = {
  name: 'list-files',
  enforce: 'post',
  generateBundle(_options, bundle) {
    const worker = bundle['service-worker.js']
    const assets = Object.keys(bundle).filter(name => name.startsWith('assets/'))
    const publicFiles = globSync('**/*', { cwd: 'page/public' }).filter(name =>
      statSync(`page/public/${name}`).isFile()
    )
    const paths = ['index.html', ...assets, ...publicFiles].map(name =>
      encodeURI(`/${name.replaceAll(sep, '/')}`).replace(/[#?]/g, encodeURIComponent)
    )
    const build = { id: crypto.randomUUID(), paths }
    if (worker?.type === 'chunk')
      worker.code = `self.build = ${JSON.stringify(build)};${worker.code}`
  }
}

/** dynamesh loads its network code after the page's own. This asks for both at once. */
const preloadEngine: Plugin = {
  name: 'preload-engine',
  transformIndexHtml: (_html, { bundle = {} }) =>
    Object.keys(bundle)
      .filter(name => /\/(browser-engine|stored-overlay)-.*\.js$/.test(name))
      .map(name => ({
        tag: 'link',
        attrs: { rel: 'modulepreload', href: `/${name}` },
        injectTo: 'head'
      }))
}

export default defineConfig({
  root: 'page',
  plugins: [react(), listFiles, preloadEngine],
  // A browser keeps its data for each port. Vite serves only what the page imports, and not the key.
  server: { port: Number(process.env['PORT'] ?? 5173), strictPort: true, fs: { allow: ['.'] } },
  preview: { port: Number(process.env['PORT'] ?? 4173) },
  build: { outDir: '../dist', emptyOutDir: true },
  builder: {}, // one `vite build` makes both environments
  environments: {
    ssr: { build: { ssr: 'render.tsx', outDir: '../dist-server', copyPublicDir: false } },
    client: {
      build: {
        chunkSizeWarningLimit: 1200, // the network code, which loads after the page is drawn
        rolldownOptions: {
          input: {
            index: resolve('page/index.html'),
            'service-worker': resolve('page/service-worker.ts')
          },
          output: {
            entryFileNames: ({ name }) =>
              name === 'index' ? 'assets/[name]-[hash].js' : '[name].js'
          }
        }
      }
    }
  }
})
