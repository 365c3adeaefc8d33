/**
 * Builds the page and its service worker into `dist/`, which anybody may read. The code that renders
 * the first rows goes into `dist-server/`, and so do compressed copies of the page's files.
 */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { brotliCompressSync, gzipSync } from 'node:zlib'
import react from '@vitejs/plugin-react'
import { defineConfig, type Plugin } from 'vite'
import { VitePWA } from 'vite-plugin-pwa'

const serviceWorker = VitePWA({
  strategies: 'injectManifest', // a generated worker cannot answer a range of a file that it keeps
  srcDir: '.',
  filename: 'service-worker.ts',
  injectManifest: {
    globPatterns: ['**/*'],
    maximumFileSizeToCacheInBytes: 100_000_000,
    dontCacheBustURLsMatching: /^assets\/.*-[\w-]{8}\.(js|css)$/,
    rollupFormat: 'iife'
  },
  injectRegister: false,
  manifest: false
})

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

/** Brotli's best level, which is its default, takes too long to use it for each request. */
function compress(name: string) {
  const bytes = readFileSync(`dist/${name}`)
  const copies = { br: brotliCompressSync(bytes), gzip: gzipSync(bytes, { level: 9 }) }
  for (const [encoding, copy] of Object.entries(copies)) {
    mkdirSync(dirname(`dist-server/${encoding}/${name}`), { recursive: true })
    writeFileSync(`dist-server/${encoding}/${name}`, copy)
  }
}

export default defineConfig({
  root: 'page',
  plugins: [react(), serviceWorker, preloadEngine],
  // Vite serves only what the page imports, and not the data folder.
  server: { fs: { allow: ['.'] } },
  build: { outDir: '../dist', emptyOutDir: true },
  builder: {
    async buildApp(builder) {
      for (const environment of Object.values(builder.environments))
        await builder.build(environment)
      for (const file of readdirSync('dist', { recursive: true, withFileTypes: true }))
        if (file.isFile() && /\.(js|css|html|svg|wasm)$/.test(file.name))
          compress(relative('dist', join(file.parentPath, file.name)))
    }
  },
  environments: {
    ssr: { build: { ssr: 'render.tsx', outDir: '../dist-server', copyPublicDir: false } },
    client: {
      build: {
        chunkSizeWarningLimit: 1200, // the network code is large, and loads after the page is drawn
        // With these two, `style.css` keeps its name, by which the login's forms ask for it.
        cssCodeSplit: false,
        rolldownOptions: { output: { assetFileNames: '[name][extname]' } }
      }
    }
  }
})
