/**
 * The command line with its libraries in a few files. The tests start it more than a hundred times,
 * and resolving modules is most of a start. A test file that is run alone uses the sources, and the
 * tests of the package use the tarball.
 */
import { fileURLToPath, pathToFileURL } from 'node:url'
import { build } from 'vite'
import { bundledProgram, sourceProgram } from './built.ts'

await build({
  configFile: false,
  logLevel: 'error',
  // Bundled, the polyfill would run after the X.509 library, which WebRTC and the demo share.
  ssr: {
    noExternal: true,
    external: ['classic-level', 'node-datachannel', 'reflect-metadata', '@peculiar/x509']
  },
  plugins: [
    {
      name: 'files beside the sources',
      // The demo starts its peers with the program that it is a part of.
      transform: (code, file) =>
        code
          .replace('fork(programFile(),', `fork(${JSON.stringify(fileURLToPath(bundledProgram))},`)
          .replaceAll('import.meta.url', JSON.stringify(pathToFileURL(file).href))
    }
  ],
  build: {
    ssr: fileURLToPath(sourceProgram),
    outDir: fileURLToPath(new URL('.', bundledProgram)),
    target: 'node26',
    rolldownOptions: { output: { entryFileNames: 'main.mjs', chunkFileNames: '[name].mjs' } }
  }
})
