module changewell

go 1.24
