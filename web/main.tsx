/**
 * Entry of the page. A tab is one real peer of the ring, a simulator of a whole cluster, or one of
 * the two pages of `dynamesh browse`. Each mode loads only its own code. The console asks its
 * command, and all else that is shown comes from the public interface of `dynamesh`.
 */
import { render, type FunctionComponent } from 'preact'

async function pageFor(query: URLSearchParams): Promise<FunctionComponent> {
  if (query.has('seed')) return (await import('./simulator/simulator.tsx')).Simulator
  if (query.has('browse')) return (await import('./browse/browse.tsx')).Browse
  if (query.has('console')) return (await import('./console/console.tsx')).Console
  return (await import('./app.tsx')).App
}

async function show(root: HTMLElement): Promise<void> {
  const Page = await pageFor(new URLSearchParams(location.search))
  root.replaceChildren()
  render(<Page />, root)
}

const root = document.getElementById('page')
if (root !== null) void show(root)
