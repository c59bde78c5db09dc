# Like errors.star: whole folders, the files of volumes, and tmpfs.
config("a", content = "x", whole = True)  ### whole is for a folder
config("b", content = "x", modes = {"key": 0o1000})  ### must be an int from 1 to 511
volume("v", files = config("c", content = "x"))  ### files must be a folder
tmpfs("/t", options = ["exce"])  ### there is no option "exce"
