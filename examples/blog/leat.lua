-- The blog for browsers: site/ is served from the first address, and identity_provider.py runs at the second.
return {
  jobs = { "blog.lua" },
  http_origins = { "http://127.0.0.1:5173" },
  auth = { jwt = { issuer = "http://127.0.0.1:9000", audience = "blog", keys = "http://127.0.0.1:9000/jwks.json" } },
}
