/**
 * Says why the app cannot go on, as when the browser gives the page no storage.
 *
 * @jsxImportSource react
 */
import { Component, type ReactNode } from 'react'

export class Crash extends Component<{ children: ReactNode }, { message?: string }> {
  override state: { message?: string } = {}

  static getDerivedStateFromError(error: unknown) {
    return { message: error instanceof Error ? error.message : String(error) }
  }

  override render() {
    return this.state.message === undefined ? (
      this.props.children
    ) : (
      <Stopped message={this.state.message} />
    )
  }
}

export function Stopped({ message }: { message: string }) {
  return (
    <main className='login'>
      <h1>The board has stopped</h1>
      <p role='alert'>{message}</p>
      <button onClick={() => location.reload()}>Reload</button>
    </main>
  )
}
