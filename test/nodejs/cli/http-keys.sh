# Keys, contexts and siblings with curl. `http-port.test.ts` runs it.
api() { curl --silent --show-error --header "Authorization: Bearer $(cat http.token)" "$@"; }
url=http://127.0.0.1:4304

api -X PUT $url/keys/greeting --data-binary 'hello' -o /dev/null
api $url/keys/greeting -D headers.txt; echo                # prints hello

# A write replaces what its context has read.
context=$(grep -i '^dynamesh-context:' headers.txt | tr -d '\r')
api -X PUT $url/keys/greeting -H "$context" --data-binary 'good day' -o /dev/null
api $url/keys/greeting; echo                               # prints good day

# Without a context it replaces nothing, and the key has siblings.
api -X PUT $url/keys/greeting --data-binary 'hi' -o /dev/null
api $url/keys/greeting -o /dev/null -w '%{http_code}\n'    # prints 300
api -X DELETE "$url/keys/greeting?force=true" -o /dev/null
api $url/keys/greeting -o /dev/null -w '%{http_code}\n'    # prints 404
