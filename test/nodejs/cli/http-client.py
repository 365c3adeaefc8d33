"""A client of the HTTP port with only the standard library. `http-port.test.ts` runs it."""
import json
from pathlib import Path
from urllib.error import HTTPError
from urllib.parse import quote, urljoin
from urllib.request import Request, urlopen

URL = 'http://127.0.0.1:4304'
TOKEN = Path('http.token').read_text().strip()

def send(method, url, body=None, headers={}):
    return urlopen(Request(url, body, {'Authorization': f'Bearer {TOKEN}', 'Accept': 'application/json', **headers}, method=method))

# Two writes that have not seen each other, and their merge.
cart = f"{URL}/keys/{quote('carts/zoë 100%', safe='')}"
send('PUT', cart, b'milk')
send('PUT', cart, b'eggs')
read = json.load(send('GET', cart))
merged = ', '.join(sorted(sibling['text'] for sibling in read['siblings'] if 'text' in sibling))
send('PUT', cart, merged.encode(), {'Dynamesh-Context': read['context']})
print([sibling['text'] for sibling in json.load(send('GET', cart))['siblings']])  # prints ['eggs, milk']

# A list, a page at a time.
for time in ['09:12', '09:15', '09:16']:
    send('PUT', f'{URL}/lists/chat:7/items/{time}', b'hello')
url, times = f'{URL}/lists/chat:7/items?limit=2', []
while url:
    page = json.load(send('GET', url))
    times += [entry['item'] for entry in page['entries']]
    url = page['next'] and urljoin(url, page['next'])
print(times)  # prints ['09:12', '09:15', '09:16']

# A copy of a collection that is kept up to date by its feed.
copy, cursor = {}, ''

def catch_up():
    global cursor
    with send('GET', f'{URL}/collections/todos/changes?group=home', headers={'Last-Event-ID': cursor}) as events:
        for line in events:
            if not line.startswith(b'data: '): continue
            page = json.loads(line[6:])
            if 'error' in page: raise RuntimeError(page['error']['message'])
            if page['reset']: copy.clear()
            for change in page['changes']:
                if change['deleted']: copy.pop(change['id'], None)
                else: copy[change['id']] = change['value']['title']
            cursor = page['cursor']
            if page['isCurrent']: return  # a service would stay in the loop, and connect again when it ends

todos = f'{URL}/collections/todos/entries'
send('PUT', f'{todos}/tea?group=home', json.dumps({'title': 'Tea', 'done': False, 'likes': 0}).encode())
catch_up()
print(copy)  # prints {'tea': 'Tea'}
send('DELETE', f'{todos}/tea?group=home')
catch_up()
print(copy)  # prints {}

try:
    send('PUT', f'{todos}/tea', b'{"title": 7}')
except HTTPError as failure:
    print(failure.code, json.load(failure)['error']['code'])  # prints 422 ERR_VALUE_TYPE
