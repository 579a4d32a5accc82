http: httpx.Client
