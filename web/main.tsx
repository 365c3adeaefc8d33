/**
 * Entry of the page. A tab is one real peer of the ring or, with a seed in its address, a simulator of a whole cluster. Each mode loads only
 * its own code. Everything shown comes from the public interface of `dynamesh`.
 */
import { render } from 'preact'

async function show(root: HTMLElement): Promise<void> {
  const isSimulator = new URLSearchParams(location.search).has('seed')
  const Page = isSimulator ? (await import('./simulator/simulator.tsx')).Simulator : (await import('./app.tsx')).App
  root.replaceChildren()
  render(<Page />, root)
}

const root = document.getElementById('page')
if (root !== null) void show(root)
