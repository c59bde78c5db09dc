refresh("at night")  ### hours: .*night
refresh("03:00-04:00", after = "3d")  ### use min_age
refresh("03:00-04:00", min_age = 3)  ### min_age must be
nightly = refresh("03:00-04:00")
service("a", image = "a:1", refresh = "03:00-04:00")  ### refresh\("Tue-Thu
service("b", image = "b", mounts = [mount("v", "/v")], refresh = nightly)  ### next major version
job("c", image = "c:1", refresh = nightly)  ### refresh
