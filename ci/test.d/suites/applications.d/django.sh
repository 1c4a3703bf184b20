# shellcheck shell=bash
/usr/bin/python3 -m django startproject project .
cat settings.python >>project/settings.py
/usr/bin/python3 manage.py migrate
/usr/bin/python3 manage.py shell --command '
from django.contrib.auth.models import User
from django.test import Client

client = Client(SERVER_NAME="localhost")
client.force_login(User.objects.create_superuser("operator"))
assert b"operator" in client.get("/admin/auth/user/").content
'
